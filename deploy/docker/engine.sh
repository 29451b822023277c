#!/bin/sh
# A Docker engine where none runs, and a base image without a registry.
#
#   deploy/docker/engine.sh start   starts an engine of our own, unless one answers; prints its address
#   deploy/docker/engine.sh base    makes the image farad-base:CODENAME of this machine's Debian;
#                                   prints its name
#   deploy/docker/engine.sh stop    stops the engine that `start` started, and leaves the network as it was
#   deploy/docker/engine.sh running prints the address of an engine that answers already
#
# Needs Debian's docker.io, iptables and debootstrap, and root for all that does not exist yet. All is
# kept in $FARAD_DOCKER_HOME (~/.cache/farad/docker).
# Status 69: not possible on this machine, for the reason on stderr.
set -eu

home="${FARAD_DOCKER_HOME:-$HOME/.cache/farad/docker}"
socket="$home/docker.sock"
pidfile="$home/docker.pid"
log="$home/dockerd.log"
# The network as it was before our engine changed it.
network="$home/network"

# Debian has the daemon where an ordinary user does not look.
PATH="$PATH:/usr/sbin:/sbin"

impossible() {
    echo "$*" >&2
    exit 69
}

need() {
    command -v "$1" >/dev/null 2>&1 || impossible "there is no $1: apt-get install $2"
}

# The engine that an address answers for, if it does.
answers() {
    DOCKER_HOST="$1" timeout 10 docker version --format '{{.Server.Version}}' >/dev/null 2>&1
}

# The address of an engine: the one of the environment or the system's, then our own.
address() {
    for candidate in "${DOCKER_HOST:-unix:///var/run/docker.sock}" "unix://$socket"; do
        if answers "$candidate"; then
            echo "$candidate"
            return 0
        fi
    done
    return 1
}

# The process of our own engine, if it runs. A pid file may outlive its process, and another process
# may have got the number since.
process() {
    pid="$(cat "$pidfile" 2>/dev/null)" && [ "$(cat "/proc/$pid/comm" 2>/dev/null)" = dockerd ] && echo "$pid"
}

# Bridges of Docker: its own, and one for each network.
bridges() {
    ls -d /sys/class/net/*/bridge 2>/dev/null | sed 's|/sys/class/net/\(.*\)/bridge|\1|' | grep -E '^(docker0|br-[0-9a-f]{12})$' || true
}

# What an engine changes for the whole machine and leaves when it ends.
remember_network() {
    # It is there if the last engine was killed, and that one's leavings are nothing to go back to.
    [ ! -f "$network" ] || return 0
    {
        echo "bridges='$(bridges | tr '\n' ' ')'"
        echo "forward='$(cat /proc/sys/net/ipv4/ip_forward)'"
        for iptables in iptables ip6tables; do
            # The engine sets it to DROP.
            echo "$iptables='$($iptables -S FORWARD 2>/dev/null | awk '$1 == "-P" { print $3 }')'"
            echo "${iptables}_tables='$($iptables-save 2>/dev/null | sed -n 's/^\*//p' | tr '\n' ' ')'"
        done
    } >"$network.new"
    mv "$network.new" "$network"
}

# Takes back what the engine changed, and leaves alone what others have changed since.
restore_network() {
    [ -f "$network" ] || return 0
    bridges='' forward='' iptables='' ip6tables='' iptables_tables='' ip6tables_tables=''
    . "$network"
    new=''
    for bridge in $(bridges); do
        case " $bridges " in
            *" $bridge "*) ;;
            *)
                new="$new|$bridge"
                ip link delete "$bridge"
                ;;
        esac
    done
    # Only a machine without any other Docker has no rule of one to keep.
    if [ -z "$(echo $bridges)" ]; then
        restore_rules iptables "${iptables:-ACCEPT}" "$iptables_tables" "DOCKER$new"
        restore_rules ip6tables "${ip6tables:-ACCEPT}" "$ip6tables_tables" "DOCKER$new"
    fi
    echo "$forward" >/proc/sys/net/ipv4/ip_forward
    rm "$network"
}

# Removes the rules and chains that match a pattern, and the tables that were not there.
restore_rules() { # iptables or ip6tables, policy of FORWARD, tables that were there, pattern
    "$1-save" | grep -v -E "$4" | sed "s/^:FORWARD DROP/:FORWARD $2/" | "$1-restore"
    # Only nft can remove a table. An empty one changes nothing.
    command -v nft >/dev/null 2>&1 || return 0
    family=ip
    [ "$1" = iptables ] || family=ip6
    for table in $("$1-save" | sed -n 's/^\*//p'); do
        case " $3 " in
            *" $table "*) ;;
            *) "$1-save" -t "$table" | grep -q '^-A' || nft delete table "$family" "$table" 2>/dev/null || true ;;
        esac
    done
}

running() {
    address || impossible "no Docker engine answers"
}

start() {
    need docker docker.io
    if address; then
        return 0
    fi
    need dockerd docker.io
    need iptables iptables
    need ip iproute2
    [ "$(id -u)" = 0 ] || impossible "no Docker engine answers, and only root can start one"
    mkdir -p "$home"
    remember_network
    # The engine must survive this script and must not hold its output open.
    setsid dockerd --host "unix://$socket" --data-root "$home/data" --exec-root "$home/exec" \
        --pidfile "$pidfile" >"$log" 2>&1 </dev/null &
    started=$!
    tries=0
    until answers "unix://$socket"; do
        tries=$((tries + 1))
        if [ "$tries" -gt 120 ] || ! kill -0 "$started" 2>/dev/null; then
            stop || true
            impossible "dockerd does not start here: $(tail -n 1 "$log") (whole log: $log)"
        fi
        sleep 0.25
    done
    echo "unix://$socket"
}

stop() {
    if pid="$(process)"; then
        end "$pid"
    fi
    restore_network
}

end() { # process
    kill "$1"
    tries=0
    while [ -d "/proc/$1" ]; do
        tries=$((tries + 1))
        if [ "$tries" -gt 120 ]; then
            echo "the engine (process $1) does not stop; see $log" >&2
            return 1
        fi
        sleep 0.25
    done
}

base() {
    need docker docker.io
    DOCKER_HOST="$(address)" || impossible "no Docker engine answers: $0 start"
    export DOCKER_HOST
    codename="$(. /etc/os-release && echo "${VERSION_CODENAME:-}")"
    image="farad-base:$codename"
    if ! docker image inspect "$image" >/dev/null 2>&1; then
        archive="$("$(dirname "$0")/../../tools/ci/small-debian.sh" ca-certificates)"
        docker import --change 'CMD ["bash"]' - "$image" <"$archive" >/dev/null
    fi
    echo "$image"
}

case "${1:-}" in
    start | base | stop | running) "$1" ;;
    *)
        echo "usage: $0 start|base|stop|running" >&2
        exit 2
        ;;
esac
