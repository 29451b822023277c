#!/bin/sh
# Checks whether the installed kapacitord would start as kapacitor.service, without disturbing the running server. Prints the
# reason if not. The package runs it as root before it restarts the service.
set -eu

unit=kapacitor-check.service

# Prints the lines of the service and its drop-ins, with continued lines joined.
service_lines() {
    systemctl cat kapacitor.service | sed -E -e '/^[[:space:]]*[#;]/d' -e :join -e '/\\$/N; s/\\\n/ /; t join' \
        -e 's/^[[:space:]]*([A-Za-z]+)[[:space:]]*=[[:space:]]*/\1=/'
}

# Prints a unit with the service's user, environment and command, to which it adds -check. A command other than kapacitord,
# such as a wrapper script, cannot be checked, and passes.
check_unit() {
    echo '[Service]'
    echo 'Type=oneshot'
    echo 'TimeoutStartSec=60'
    service_lines | sed -n -E \
        -e '/^(User|Group|SupplementaryGroups|WorkingDirectory|Environment|EnvironmentFile)=/p' \
        -e '/^ExecStart=$/p' \
        -e 's#^ExecStart=([^ ]*/)?kapacitord( .*)?$#& -check#p; t' \
        -e 's#^ExecStart=.+#ExecStart=/bin/true#p'
}

remove_unit() {
    systemctl reset-failed "$unit" 2>/dev/null || true
    rm -f "/run/systemd/system/$unit"
    systemctl daemon-reload
}

trap remove_unit EXIT
# The environment may contain secrets.
(umask 077 && check_unit >"/run/systemd/system/$unit")
systemctl daemon-reload
if ! systemctl start "$unit" 2>/dev/null; then
    journalctl --sync
    journalctl --quiet --no-pager --output cat "_SYSTEMD_INVOCATION_ID=$(systemctl show --property InvocationID --value "$unit")" >&2
    exit 1
fi
