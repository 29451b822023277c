# shellcheck shell=bash
# Runs kapacitorctl against a member, as admin if there is a password: `ctl HOST ARGUMENT...`.
ctl() {
    local user=""
    if [[ -n ${KAPACITOR_AUTH_ADMIN_PASSWORD-} ]]; then
        user="admin:$(printf %s "$KAPACITOR_AUTH_ADMIN_PASSWORD" | od -An -v -tx1 | tr -d '\n' | tr ' ' %)@"
    fi
    local scheme=http
    [[ ${KAPACITOR_HTTP_HTTPS_ENABLED-} != true ]] || scheme=https
    KAPACITOR_URL="$scheme://$user$1:9092" kapacitorctl "${@:2}"
}
