#!/bin/bash
# The readiness probe: GET /ready, or /health if the image has no such route.
set -u

# Prints the response, and succeeds if its status is 200.
get() {
    exec 3<>"/dev/tcp/localhost/$port" || exit 1
    printf 'GET %s HTTP/1.0\r\nHost: localhost\r\nUser-Agent: farad-readiness\r\n\r\n' "$1" >&3
    read -r _ status _ <&3
    while read -r header && [[ $header != $'\r' ]]; do :; done <&3
    read -r -d '' body <&3
    echo "$1: $status $body"
    [[ $status = 200 ]]
}

port=${1:-9092}
get /ready && exit
# With authentication enabled, an unknown route is 401.
[[ $status = 404 || $status = 401 ]] && get /health
