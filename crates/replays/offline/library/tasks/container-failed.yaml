template-id: condition
vars:
  measurement: {type: string, value: docker_container_status}
  # The exit codes 137 and 143 come from the signals with which a container is stopped on purpose.
  warn: {type: lambda, value: '"container_status" == ''exited'' AND !"oomkilled" AND "exitcode" != 0 AND "exitcode" != 137 AND "exitcode" != 143'}
  pending: {type: duration, value: 1m}
  groups: {type: list, value: [{type: string, value: container_name}, {type: string, value: engine_host}]}
  subject: {type: string, value: '{{ index .Tags "container_name" }} on {{ index .Tags "engine_host" }}'}
  problem: {type: string, value: 'has failed with exit code {{ index .Fields "exitcode" }}, and is not running'}
  recovery: {type: string, value: 'is running again'}
