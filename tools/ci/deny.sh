#!/bin/sh
# Checks the crates that Farad uses with cargo-deny (deny.toml), and installs that once.
# Known vulnerabilities are checked where their database can be fetched.
set -eu

version=0.20.2
tools="${XDG_CACHE_HOME:-$HOME/.cache}/farad/cargo-deny-$version"
cd "$(dirname "$0")/../.."

if [ ! -x "$tools/bin/cargo-deny" ]; then
    echo "Installing cargo-deny $version, once."
    # It runs for a second: to optimise it would take longer than it ever saves.
    CARGO_PROFILE_DEV_DEBUG=false cargo install -q --locked --debug --root "$tools" --target-dir "$tools/target" \
        "cargo-deny@$version"
    rm -rf "$tools/target"
fi
"$tools/bin/cargo-deny" check bans licenses sources
if error="$("$tools/bin/cargo-deny" fetch db 2>&1)"; then
    "$tools/bin/cargo-deny" check --disable-fetch advisories
else
    echo "Known vulnerabilities are not checked, as their database is out of reach: $(printf '%s' "$error" | tail -n 1)" >&2
fi
