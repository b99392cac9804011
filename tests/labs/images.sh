#!/bin/bash
# Builds the layout `images` with store.py, shaped like a database's image: its entry point changes owners and drops to a user.
set -eu
mkdir -p root/{usr/{bin,lib,lib64},etc,data}
for link in bin lib lib64; do ln -s /usr/$link root/$link; done
library=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
tar -c --exclude 'config-*' --exclude test -C / "${library#/}" | tar -x -C root
cp -L /usr/bin/{python3,sh,chown,setpriv,touch} root/usr/bin
for file in $(ldd root/usr/bin/* "$library"/lib-dynload/* | grep -o ' */[^ :]* (' | tr -d '(' | sort -u); do
    install -D "$file" "root/usr${file#/usr}"
done
echo 'store:x:999:999::/data:/bin/sh' >root/etc/passwd
cat >root/usr/bin/enter <<'END'
#!/bin/sh
chown -R store . && exec setpriv --reuid 999 --regid 999 --clear-groups python3 /store.py "$@"
END
chmod +x root/usr/bin/enter
cp store.py root
chmod -R a+rX root
tar -cf root.tar --owner 0 --group 0 -C root .
umoci init --layout images
umoci new --image images:1
umoci raw add-layer --image images:1 root.tar
umoci config --image images:1 --config.entrypoint enter --config.cmd none --config.workingdir /data --config.volume /data --config.stopsignal SIGHUP
# The next version looks for its data elsewhere.
umoci config --image images:1 --tag 2 --config.workingdir /data/2 --config.cmd moved
umoci config --image images:1 --tag 1.1 --config.cmd same
