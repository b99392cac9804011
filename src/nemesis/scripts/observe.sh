# shellcheck shell=sh
# shellcheck disable=SC2046,SC2086 # Lists of ids are split into words.
# own_listener and uses_disk need processes.sh.

# state PID: prints the start time, the id and the state of a process that has not ended.
state() {
  read -r stat 2>/dev/null <"/proc/$1/stat" || return 0
  set -- "$1" ${stat##*) }
  [ "$2" = Z ] && [ "${19}" -le 1 ] || echo "${21} $1 $2"
}

# listener HEX_PORT: prints the state of the oldest process that listens there, other than init.
listener() {
  grep -hs ":$1 [0-9A-F]*:0000 0A " /proc/net/tcp /proc/net/tcp6 |
    while read -r _ _ _ _ _ _ _ _ _ inode _; do
      # shellcheck disable=SC2044 # These paths have no spaces.
      for path in $(find /proc/[0-9]*/fd -lname "socket:?$inode?" 2>/dev/null); do
        path=${path#/proc/}
        [ "${path%%/*}" = 1 ] || state "${path%%/*}"
      done
    done | sort -n -k1,1 -k2,2 | { ! read -r oldest || echo "$oldest"; }
}

# own_listener HEX_PORT: the same, if that is $pid or one of its children.
own_listener() {
  set -- $(listener "$1")
  for one in $pid $(children); do [ "$one" != "$2" ] || { echo "$@"; break; }; done
}

# uses_disk PIDS: whether they have a file open on the disk of a lab, or one has just changed there. Their output does not count.
uses_disk() {
  pid=$1 output=
  for one in $pid $(children); do
    # shellcheck disable=SC2010 # One ls reads all links.
    ls -l "/proc/$one/fd" 2>/dev/null | grep -v " [012] -> " | grep -qE " -> /(var/(lib|tmp)|home|root)/" && return 0
    output="$output $(readlink "/proc/$one/fd/1" "/proc/$one/fd/2")"
  done
  find /var/lib /var/tmp /home /root -type f -newerct "-2 seconds" ! -path "/var/lib/schism/*" |
    grep -vxF "$(printf "%s\n" $output)" | grep -q .
}
