#!/bin/bash
# Builds the layout `images` from this machine's programs. Its /usr/bin is large, so a lab makes an overlay of /usr.
set -eu
mkdir -p root/{usr/{bin,lib,lib64,share},etc,data,tmp}
for link in bin lib lib64; do ln -s /usr/$link root/$link; done
for tool in sh cat chmod cut df getent grep id ls mv rm sleep stat tail touch tr uname; do
    cp -L "$(PATH=/usr/bin:/bin type -P $tool)" root/usr/bin
done
for file in $(ldd root/usr/bin/* | grep -o ' */[^ :]* (' | tr -d '(' | sort -u); do
    install -D "$file" "root/usr${file#/usr}"
done
printf '%s\n' root:x:0:0::/root:/bin/sh store:x:999:999::/data:/bin/sh >root/etc/passwd
printf '%s\n' root:x:0: store:x:999: extra:x:50: >root/etc/group
for name in edited removed; do echo first >root/usr/share/$name; done
chmod -R a+rX root
chmod 640 root/usr/share/edited
tar -cf root.tar --owner 0 --group 50 -C root .
umoci init --layout images
umoci new --image images:1
umoci raw add-layer --image images:1 root.tar
umoci config --image images:1 --config.workingdir /data --config.env PATH=/usr/bin
