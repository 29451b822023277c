#!/bin/bash
# Recreates the members one at a time, with the current image, configuration and rules. It stops at the first member that
# the cluster cannot spare, or that does not return, so the others keep working.
#
#   FARAD_TIMEOUT   seconds to wait at each step; 300
set -euo pipefail
cd "$(dirname "$0")"

timeout=${FARAD_TIMEOUT:-300}
compose=(docker compose)
"${compose[@]}" version >/dev/null 2>&1 || compose=(docker-compose)

die() {
    echo "update.sh: $*" >&2
    exit 1
}

# Runs kapacitorctl as admin in a member's container: `ctl MEMBER ARGUMENT...`.
ctl() {
    # shellcheck disable=SC2016 # The container's shell expands it.
    "${compose[@]}" exec -T "$1" bash -c '
        password=$(printf %s "$KAPACITOR_AUTH_ADMIN_PASSWORD" | od -An -v -tx1 | tr -d "\n" | tr " " %)
        KAPACITOR_URL="http://admin:$password@localhost:9092" kapacitorctl -timeout 10s "$@"' ctl "${@:2}"
}

is_running() {
    local id
    id=$("${compose[@]}" ps -q "$1")
    [[ -n $id && $(docker inspect --format '{{.State.Status}}' "$id") = running ]]
}

# Repeats a command until it succeeds: `await FAILURE COMMAND...`.
await() {
    local deadline=$((SECONDS + timeout)) output
    until output=$("${@:2}" 2>&1); do
        ((SECONDS < deadline)) || die "$1:"$'\n'"$output"
        sleep 1
    done
}

update() {
    echo "Updating $1"
    if is_running "$1"; then
        await "the cluster cannot spare $1" ctl "$1" member can-stop "$1"
    fi
    "${compose[@]}" up -d --no-deps --force-recreate "$1"
    await "$1 has not rejoined; see docker compose logs $1" ctl "$1" member can-stop "$1"
}

members=$("${compose[@]}" config --services | grep '^kapacitor-' | sort)

echo "Checking the configuration"
"${compose[@]}" run --rm --no-deps -T "${members%%$'\n'*}" kapacitord -check || die "no member was changed"

# A member that is down comes first, because the cluster cannot spare another one.
down=() up=()
for member in $members; do
    if is_running "$member"; then up+=("$member"); else down+=("$member"); fi
done
((${#down[@]} < 2)) || die "${down[*]} are down: start them with docker compose up -d --no-deps ${down[*]}"
for member in ${down[@]+"${down[@]}"} "${up[@]}"; do
    update "$member"
done
"${compose[@]}" up -d --no-deps proxy
echo "All members are updated"
