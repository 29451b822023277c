#!/bin/bash
# Runs the README's first commands on a fresh Debian 12, from a clean clone, and prints their wall and CPU time.
# Each command reuses what the earlier ones have built.
# The machine is a folder made by debootstrap that gets only what the README asks for: gcc, make, a Rust
# toolchain, and git for the clone. It is removed at the end, with all that ran in it. Needs root, and some
# 20 GB on the disk.
#
# usage: fresh.sh [COMMAND...]   the default is: run test
#        run    `make run` until the first alert
#        test   `make test`
#        ci     `.ci/run`
set -euo pipefail

codename=bookworm
checkout="$(cd "$(dirname "$0")/../.." && pwd)"

fail() {
    echo "$*" >&2
    exit 1
}

# --- on this machine --------------------------------------------------------------------------------

outside() {
    [ $# -gt 0 ] || set -- run test
    local command
    for command in "$@"; do
        case "$command" in
            run | test) grep -q "^    make $command" "$checkout/README.md" || fail "the README does not say: make $command" ;;
            ci) ;;
            *) fail "usage: $0 [run] [test] [ci]" ;;
        esac
    done
    [ "$(id -u)" = 0 ] || fail "make fresh needs root, for debootstrap and mounts"
    command -v debootstrap >/dev/null || { apt-get update -qq && apt-get install -y -qq --no-install-recommends debootstrap; }
    [ -z "$(git -C "$checkout" status --porcelain)" ] || echo "Only what is committed is tested."

    local cache="${XDG_CACHE_HOME:-$HOME/.cache}/farad"
    mkdir -p "$cache"
    machine=
    root="$(mktemp -d "$cache/fresh.XXXXXX")"
    trap remove EXIT
    trap 'exit 130' INT TERM HUP
    # Nobody else sees the mounts. When the first process ends, the kernel ends all others.
    unshare --mount --pid --fork --kill-child "$0" --enter "$root" "$@" &
    machine=$!
    local status=0
    wait "$machine" || status=$?
    machine=
    if [ -f "$root/tmp/times" ]; then
        echo
        echo "On a fresh Debian 12 with $(nproc) processors, at $(git -C "$root/root/farad" log -1 --format='%h (%s)'):"
        cat "$root/tmp/times"
    fi
    return "$status"
}

# Removes the machine. Its last processes may take a moment to end.
remove() {
    # unshare itself ignores the milder signals.
    [ -z "$machine" ] || kill -KILL "$machine" 2>/dev/null || true
    local tries=0
    until rm -rf "$root" 2>/dev/null; do
        tries=$((tries + 1))
        [ "$tries" -lt 100 ] || fail "cannot remove $root"
        sleep 0.2
    done
}

# --- from within namespaces of its own --------------------------------------------------------------

# Makes a machine, and becomes it.
enter() { # root, command...
    local root=$1 network
    shift
    make_machine "$root"
    mount --bind "$root" "$root"
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount --rbind /sys "$root/sys"
    mkdir "$root/opt/rust" "$root/old"
    mount --bind "$(rustc --print sysroot)" "$root/opt/rust"
    # Proxies and certificates, where the network needs them.
    mapfile -t network < <(env | grep -E '^([a-z]+_proxy|[A-Z]+_PROXY|SSL_CERT_FILE|PIP_CERT|NODE_EXTRA_CA_CERTS|CARGO_HTTP_[A-Z_]+|CARGO_REGISTR[A-Z_]+)=')
    cd "$root"
    pivot_root . old
    umount -l /old
    exec env -i "${network[@]}" HOME=/root USER=root LANG=C.UTF-8 TERM="${TERM:-dumb}" \
        PATH=/opt/rust/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        /root/farad/tools/ci/fresh.sh --inside "$@"
}

make_machine() { # root
    local site cargo="${CARGO_HOME:-$HOME/.cargo}"
    site="$(apt-get indextargets --format '$(SITE) $(COMPONENT) $(SUITE)' 'Created-By: Packages' |
        awk '$2 == "main" && $3 !~ /security/ { print $1; exit }')"
    # Ubuntu's mirrors and others have no Debian.
    [ -n "$site" ] && grep -q '^ID=debian$' /etc/os-release || fail "make fresh needs a machine with Debian, whose mirror it takes"
    echo "Making a fresh Debian ($codename) in $1"
    debootstrap --variant=minbase --include=ca-certificates,gcc,git,make "$codename" "$1" "$site" >"$1/log" 2>&1 ||
        fail "debootstrap failed: $(tail "$1/log")"
    chmod 755 "$1"
    # How this machine reaches its packages, and whom it trusts.
    cp -L /etc/resolv.conf /etc/hosts "$1/etc/"
    cp -L /etc/ssl/certs/ca-certificates.crt "$1/etc/ssl/certs/"
    apt-config dump | grep -E '^Acquire::[a-z]+::Proxy ' >"$1/etc/apt/apt.conf.d/proxy" || true
    mkdir "$1/root/.cargo"
    [ ! -f "$cargo/config.toml" ] || cp "$cargo/config.toml" "$1/root/.cargo/"
    git clone -q --no-local "$checkout" "$1/root/farad"
}

# --- on the fresh machine ---------------------------------------------------------------------------

inside() {
    cd /root/farad
    local command
    for command in "$@"; do
        case "$command" in
            run) timed "make run, to the first alert" ALERT make run ;;
            test) timed "make test" "" make test ;;
            ci) timed ".ci/run" "" bash .ci/run ;;
        esac
    done
}

# The CPU time of all processes that this shell has waited for, and of their descendants.
cpu_seconds() {
    awk -v ticks="$(getconf CLK_TCK)" '{ print int(($16 + $17) / ticks) }' "/proc/$$/stat"
}

# Runs a command, and writes down how long it took. A command that goes on for ever is ended at the first line
# of its output that begins with the second argument.
timed() { # name, words or "", command...
    local name=$1 last=$2 began=$SECONDS status=0 took pid cpu_before
    cpu_before=$(cpu_seconds)
    shift 2
    echo "--- $*"
    if [ -z "$last" ]; then
        "$@" </dev/null || status=$?
    else
        : >/tmp/log
        setsid "$@" </dev/null >>/tmp/log 2>&1 &
        pid=$!
        tail -n +1 -f --pid="$pid" /tmp/log &
        while kill -0 "$pid" 2>/dev/null && ! grep -q "^$last" /tmp/log; do
            sleep 0.2
        done
        grep -q "^$last" /tmp/log || status=1
    fi
    took=$((SECONDS - began))
    took="$((took / 60)) min $((took % 60)) s"
    [ "$status" = 0 ] || took="FAILED after $took"
    if [ -n "$last" ]; then
        kill -- "-$pid" 2>/dev/null || true
        wait || true
    fi
    echo "$name: $took, $(($(cpu_seconds) - cpu_before)) CPU-seconds" >>/tmp/times
    return "$status"
}

case "${1:-}" in
    --enter | --inside) "${1#--}" "${@:2}" ;;
    *) outside "$@" ;;
esac
