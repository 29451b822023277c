#!/bin/sh
# Checks the licences, sources and advisories of Farad's dependencies with cargo-deny (deny.toml).
# Advisories are checked where their database can be fetched.
set -eu

cd "$(dirname "$0")/../.."
deny="$(python3 -B tools/ci/tool.py --install cargo-deny)/cargo-deny"

"$deny" check bans licenses sources
if error="$("$deny" fetch db 2>&1)"; then
    "$deny" check --disable-fetch advisories
else
    echo "Advisories are not checked, because their database is unreachable: $(printf '%s' "$error" | tail -n 1)" >&2
fi
