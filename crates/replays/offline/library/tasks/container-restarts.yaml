template-id: condition
vars:
  measurement: {type: string, value: docker_container_status}
  filter: {type: lambda, value: 'isPresent("restart_count") AND isPresent("started_at")'}
  crit: {type: lambda, value: '"restart_count" >= 3 AND "container_status" != ''exited'' AND unixNano("time") - "started_at" < 300000000000'}
  pending: {type: duration, value: 10m}
  groups: {type: list, value: [{type: string, value: container_name}, {type: string, value: engine_host}]}
  subject: {type: string, value: '{{ index .Tags "container_name" }} on {{ index .Tags "engine_host" }}'}
  problem: {type: string, value: 'keeps restarting ({{ index .Fields "restart_count" }} times so far)'}
  recovery: {type: string, value: 'has stopped restarting'}
