#!/bin/sh
# Starts the command of the container as the user kapacitor, or as the owner of the folder that it works in.
#
#   arguments that begin with a dash   are kapacitord's
#   KAPACITOR_HOSTNAME                 the container's name, unless it is set
#   KAPACITOR_AS_ROOT=true             stay root; so does a container that was not started as root
#   KAPACITOR_CLUSTER_SHARED_SECRET_FILE   holds the secret, unless that is set. Members that share the
#                                      file need none: the first that starts makes it
set -eu

case "${1:-}" in
    -*) set -- kapacitord "$@" ;;
esac

: "${KAPACITOR_HOSTNAME:=${HOSTNAME:-$(cat /proc/sys/kernel/hostname)}}"
export KAPACITOR_HOSTNAME

secret="${KAPACITOR_CLUSTER_SHARED_SECRET_FILE:-}"
unset KAPACITOR_CLUSTER_SHARED_SECRET_FILE
if [ "${1:-}" = kapacitord ] && [ -n "$secret" ] && [ -z "${KAPACITOR_CLUSTER_SHARED_SECRET:-}" ]; then
    if [ ! -s "$secret" ]; then
        if ! new="$(mktemp "$secret.XXXXXX")"; then
            echo "Members need a shared secret, and $secret cannot be made: set KAPACITOR_CLUSTER_SHARED_SECRET, or let the user $(id -u) write to its folder." >&2
            exit 1
        fi
        kapacitorctl secret >"$new"
        # Of members that start together one succeeds, and the others take its secret.
        ln "$new" "$secret" 2>/dev/null || true
        rm "$new"
    fi
    KAPACITOR_CLUSTER_SHARED_SECRET="$(cat "$secret")"
    export KAPACITOR_CLUSTER_SHARED_SECRET
fi

if [ "$(id -u)" -ne 0 ] || [ "${KAPACITOR_AS_ROOT:-}" = true ]; then
    exec "$@"
fi

# Switching users needs CAP_SETGID and CAP_SETUID, bits 6 and 7.
capabilities="$(sed -n 's/^CapEff:[[:space:]]*//p' /proc/self/status)"
if [ $((0x$capabilities & 0xc0)) -ne $((0xc0)) ]; then
    echo "Cannot switch from root to the user kapacitor without the capabilities SETUID and SETGID: start the container as that user, with --user 1000:1000." >&2
    exit 1
fi

# The server works in its data directory, and other commands in the folder that `docker run -w` names. If that folder is
# closed to the user kapacitor, it is one of the host: its owner runs the command, and owns the files that it makes. For
# root's folders that is root without capabilities, who cannot do more than an ordinary user with files of his own.
user="--reuid=kapacitor --regid=kapacitor --init-groups"
folder="$PWD"
[ "${1:-}" != kapacitord ] || folder="${KAPACITOR_DATA_DIR:-/var/lib/kapacitor}"
if [ -d "$folder" ] && [ "$folder" != / ] && ! setpriv $user test -w "$folder"; then
    user="$(stat -c '--reuid=%u --regid=%g' "$folder") --clear-groups --inh-caps=-all --bounding-set=-all"
fi

# Root's home is closed to the user kapacitor, who looks for a configuration at home first.
export HOME=/var/lib/kapacitor
exec setpriv $user "$@"
