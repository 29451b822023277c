#!/bin/sh
# Fails if a program needs more than RHEL 8 and Debian 10 always have: glibc 2.28 and the libgcc_s of GCC 8.
#
# usage: check-portable.sh PROGRAM...
set -eu

[ $# -gt 0 ] || { echo "usage: $0 PROGRAM..." >&2; exit 2; }
status=0
for program in "$@"; do
    # -T lists the version of each symbol; -p the libraries, search paths and versions that belong to no symbol.
    dump="$(LC_ALL=C objdump -T -p "$program")"
    printf '%s\n' "$dump" | awk -v program="$program" '
        function reject(what) {
            if (!seen[what]++) print program " is not portable: it needs " what
            failed = 1
        }
        $1 == "NEEDED" && $2 !~ /^(lib(c|m|dl|rt|util|pthread|gcc_s)|ld-linux[^.]*)\.so\./ { reject($2) }
        $1 == "RPATH" || $1 == "RUNPATH" { reject("the directory " $2) }
        match($0, /[ (](GLIBC|GLIBCXX|CXXABI|GCC)_[A-Z0-9_.]+/) {
            version = substr($0, RSTART + 1, RLENGTH - 1)
            split(version, part, /[_.]/)
            if (version ~ /^GLIBC_2\./ && part[3] + 0 <= 28) next
            if (version ~ /^GCC_[0-9]/ && part[2] + 0 <= 8) next
            reject(version (/\*UND\*/ ? " for " $NF : ""))
        }
        END { exit failed }' >&2 || status=1
done
exit "$status"
