# shellcheck shell=sh

# flip FILE BIT
flip() {
  byte=$(od -An -tu1 -N1 -j$(($2 / 8)) -- "$1")
  # shellcheck disable=SC2059 # The format is the byte.
  printf "\\$(printf %o $((byte ^ 1 << $2 % 8)))" |
    dd of="$1" bs=1 seek=$(($2 / 8)) conv=notrunc status=none || exit 1
}

# damage ARCHIVE BITS BYTES FILE...: archives the files, flips so many bits in each, and truncates it by so many bytes.
damage() {
  archive=$1 flips=$2 cut=$3
  shift 3
  tar cPf "$archive" "$@" || exit 1
  for file; do
    if ! size=$(stat -Lc %s -- "$file") || [ "$size" = 0 ]; then continue; fi
    for bit in $(shuf -i 0-$((size * 8 - 1)) -n "$flips"); do
      flip "$file" "$bit"
    done
    [ "$cut" = 0 ] || truncate -s "-$cut" -- "$file" || exit 1
  done
  ! tar dPf "$archive" >/dev/null 2>&1 || { echo "they are as before" >&2; exit 1; }
  echo damaged "$@"
}
