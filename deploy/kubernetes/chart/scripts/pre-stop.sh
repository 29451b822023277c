#!/bin/bash
# The preStop hook: waits at most $1 seconds until the cluster can spare this member. A StatefulSet whose pods start in
# parallel does not wait for unready pods with lower ordinals before it replaces the next one.
set -u
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/ctl.sh"

# Waiting is futile if the server does not respond, or the cluster can never spare a member.
members=$(ctl localhost -timeout 5s member list | grep -c ':9091 ')
((members >= 3)) || exit 0

until reasons=$(ctl localhost -timeout 5s member can-stop "$KAPACITOR_HOSTNAME" 2>&1); do
    if ((SECONDS >= $1)); then
        # Kubernetes shows this as a FailedPreStopHook event.
        echo "Stopping although the cluster cannot spare this member: $reasons" >&2
        exit 1
    fi
    sleep 1
done
