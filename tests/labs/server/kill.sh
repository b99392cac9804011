#!/bin/sh
# In a lab of one host: kills schism ($1) in a trial on that inventory, and waits until the host is clean.
set -eu
processes() { grep -lsa "$1" /proc/[0-9]*/cmdline | cut -d/ -f3; }
within_4m() {
  for _ in $(seq 240); do
    ! "$1" || return 0
    sleep 1
  done
  cat log
  return 1
}
root=/proc/$(processes 'sshd.*[l]istener')/root
is_loaded() { grep -q '] load' log && [ -e "$root/var/tmp/7000" ] && [ -e "$root/var/lib/schism-data/wal" ]; }
is_clean() {
  for file in var/tmp/7000 var/lib/schism-data var/lib/schism/run run/schism-agent; do [ ! -e "$root/$file" ] || return 1; done
  [ -z "$(processes 'store[.]py\|agent.[s]erve\|[e]val')" ]
}
{ echo "inventory = '$SCHISM_LAB_INVENTORY'"; cat system.toml; } >hosts.toml
"$1" run hosts.toml --only rounds-1 >log 2>&1 &
within_4m is_loaded
kill -9 $!
within_4m is_clean
echo nothing is left
