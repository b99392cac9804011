# shellcheck shell=sh disable=SC2016
# Prints what a server can observe of its container, one fact a line.
say() { printf 'seen %s: %s\n' "$1" "$(eval "$2" 2>&1 | tr '\n' ' ')"; }
can() { say "$1" "if { $2; } >/dev/null 2>&1; then echo yes; else echo no; fi"; }

say process 'echo $$ $PPID'
can survives-a-signal-without-a-handler 'kill -TERM $$'
# crun passes on two higher signals that its own caller ignores.
say ignored-signals 'grep SigIgn /proc/$$/status | tail -c 8'
say processes 'for one in /proc/[0-9]*/comm; do grep -sx sshd $one; done'
say user 'id -u; id -g; id -G; umask; pwd; echo $HOME; uname -n'
say privileges 'grep -E "^(CapEff|CapBnd|NoNewPrivs)" /proc/$$/status'
say limits 'grep -E "open files|core file" /proc/$$/limits'
say sysctl 'cat /proc/sys/net/ipv4/tcp_keepalive_time'
can changes-a-sysctl 'echo 12 >/proc/sys/net/ipv4/tcp_keepalive_time'
say memory 'for place in /dev/shm /scratch; do stat -fc %T $place; stat -c %a $place; df --output=size $place; done'
can runs-from-tmpfs 'cat /usr/bin/id >/scratch/id && chmod 755 /scratch/id && /scratch/id'
say modes 'stat -c "%a %u %g" /usr /usr/bin/sh /usr/share/edited /etc/passwd'
can edits-the-image 'echo second >>/usr/share/edited'
can removes-from-the-image 'rm /usr/share/removed'
can adds-to-the-image 'touch /usr/bin/new /etc/new'
say image 'cat /usr/share/edited; ls /usr/share'
can writes-to-a-read-only-mount 'touch /probes.sh'
can writes-to-a-mounted-file 'echo more >>/etc/mounted'
can replaces-a-mounted-file 'touch /etc/other && mv /etc/other /etc/mounted'
