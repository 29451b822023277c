#!/bin/sh
# Runs fuzz targets one after another on stable Rust. Fails if one crashes, hangs or needs too much memory; the input
# that caused it is then in fuzz/artifacts.
#
# usage: run.sh SECONDS [TARGET...]
set -eu

CARGO_FUZZ_VERSION=0.13.2

cd "$(dirname "$0")/.."
seconds="$1"
shift

tool="${XDG_CACHE_HOME:-$HOME/.cache}/farad/tools/cargo-fuzz-$CARGO_FUZZ_VERSION"
[ -x "$tool/bin/cargo-fuzz" ] || cargo install --locked --debug --root "$tool" "cargo-fuzz@$CARGO_FUZZ_VERSION"
PATH="$tool/bin:$PATH"

# Fuzz the versions of the dependencies that are shipped.
cp Cargo.lock fuzz/Cargo.lock
options="--sanitizer none --codegen-units 16"
# shellcheck disable=SC2086
cargo fuzz build $options

failed=""
for target in ${*:-$(cargo fuzz list)}; do
    mkdir -p "fuzz/corpus/$target"
    [ ! -d "fuzz/seeds/$target" ] || cp "fuzz/seeds/$target"/* "fuzz/corpus/$target"
    # shellcheck disable=SC2086
    cargo fuzz run $options "$target" -- -max_total_time="$seconds" \
        -max_len=8192 -timeout=20 -rss_limit_mb=1024 -verbosity=0 -print_funcs=0 -print_final_stats=1 || failed="$failed $target"
done
if [ -n "$failed" ]; then
    echo "Failed:$failed" >&2
    exit 1
fi
