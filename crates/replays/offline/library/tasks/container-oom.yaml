template-id: condition
vars:
  measurement: {type: string, value: docker_container_status}
  warn: {type: lambda, value: '"oomkilled" AND "container_status" == ''exited'''}
  pending: {type: duration, value: 1m}
  groups: {type: list, value: [{type: string, value: container_name}, {type: string, value: engine_host}]}
  subject: {type: string, value: '{{ index .Tags "container_name" }} on {{ index .Tags "engine_host" }}'}
  problem: {type: string, value: 'was killed for lack of memory, and is not running'}
  recovery: {type: string, value: 'is running again'}
