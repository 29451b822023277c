#!/bin/sh
# Runs cargo with a compiler and linker whose output needs only glibc 2.28: GCC from conda-forge, pinned in
# tools/ci/tool.py. Give it its own target directory, or it recompiles everything that other builds left there.
#
# usage: portable.sh cargo ARGUMENT...
set -eu

machine="$(uname -m)"
tools="$(python3 -B "$(dirname "$0")/../../tools/ci/tool.py" --install gcc)/$machine-conda-linux-gnu"
export CC="$tools-gcc" CXX="$tools-g++" AR="$tools-ar"
export "CARGO_TARGET_$(echo "$machine" | tr '[:lower:]' '[:upper:]')_UNKNOWN_LINUX_GNU_LINKER=$CC"
# jemalloc does not start on a kernel with larger pages than it was built for. RHEL 8 uses 64 KiB on arm64.
[ "$machine" != aarch64 ] || export JEMALLOC_SYS_WITH_LG_PAGE=16
exec "$@"
