#!/bin/bash
# The readiness probe of the pods that the chart of release 0.5.0 created. They read it from the upgraded ConfigMap, so without
# it they would all become unready as soon as an upgrade begins.
set -eu

exec 3<>/dev/tcp/localhost/9092
printf 'GET /ready HTTP/1.0\r\nHost: localhost\r\nUser-Agent: farad-readiness\r\n\r\n' >&3
read -r _ status _ <&3
[[ $status = 200 ]]
