# shellcheck shell=sh
# build PID...: checksums of the binary and the command of the first process that is no shell.
build() {
  for one; do
    case $(readlink "/proc/$one/exe") in */dash | */bash | */sh | */runuser | */lab-agent | */sleep | '') continue ;; esac
    cksum <"/proc/$one/exe" | cut -d ' ' -f 1
    { cat "/proc/$one/cmdline"; grep -zE '^(CLASS|PYTHON|NODE_)PATH=' "/proc/$one/environ"; } | cksum | cut -d ' ' -f 1
    return
  done
}

# threads PID...: the state of each thread, where it waits, and its CPU time in ticks.
threads() {
  for one; do
    echo "process $one: $(readlink "/proc/$one/exe")"
    for task in "/proc/$one/task"/*; do
      echo "  ${task##*/} $(cat "$task/comm"): $(sed 's/.*) //' "$task/stat" | awk '{ print $1 ", cpu " $12 + $13 }'), in $(cat "$task/wchan")"
    done
  done 2>/dev/null
}
