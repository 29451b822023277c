#!/bin/sh
# Lets a debug build run in another root directory. Copies the shared libraries that it loads from outside the system's
# directories, such as the prebuilt RocksDB, to the same paths below ROOT, where every user can read them.
#
# usage: copy-libraries.sh PROGRAM ROOT
set -eu

[ $# = 2 ] || { echo "usage: $0 PROGRAM ROOT" >&2; exit 2; }
program="$1" root="$2"

# Each line is "NAME => PATH (ADDRESS)", or "PATH (ADDRESS)" for a library that was linked by its path.
loaded="$(ldd "$program")"
printf '%s\n' "$loaded" | sed -n 's|^[^/]*\(/.*\) (0x[0-9a-f]*)$|\1|p' | while read -r library; do
    case "$library" in
        /lib/* | /lib64/* | /usr/lib/* | /usr/lib64/*) continue ;;
    esac
    install -D -m 644 "$library" "$root$library"

    # The path may lead through a private directory, such as /root.
    directory="${library%/*}"
    while [ -n "$directory" ]; do
        chmod a+x "$root$directory"
        directory="${directory%/*}"
    done
done
