#!/bin/sh
# Compiles the programs of an image, and puts them into a directory. Run it in the root of the repository.
#
# usage: build.sh IMAGE_NAME DIRECTORY
#
# Only the image farad-demo gets the unoptimized build. The name decides, so that Compose cannot put that build under a
# name that is used in production.
set -eu

[ $# = 2 ] || { echo "usage: $0 IMAGE_NAME DIRECTORY" >&2; exit 2; }
image="$1" directory="$2"

if [ "$image" = farad-demo ]; then
    profile=quick
    features=--no-default-features
else
    profile=release
    features=""
fi

# jemalloc does not start on a kernel with larger pages than it was built for. arm64 kernels use up to 64 KiB.
[ "$(uname -m)" != aarch64 ] || export JEMALLOC_SYS_WITH_LG_PAGE=16

FARAD_ROCKSDB=compiled cargo build --profile "$profile" --locked ${features:+"$features"} \
    -p farad-node -p farad-cli -p farad-demo --bin kapacitord --bin kapacitor --bin farad-demo

# The server keeps its symbol names for backtraces and CPU profiles.
built="${CARGO_TARGET_DIR:-target}/$profile"
install -D -t "$directory" "$built/kapacitord"
install --strip -t "$directory" "$built/kapacitor" "$built/farad-demo"
ln -sf kapacitor "$directory/kapacitorctl"
ln -sf kapacitor "$directory/tickfmt"
