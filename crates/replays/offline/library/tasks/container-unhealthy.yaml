template-id: condition
vars:
  measurement: {type: string, value: docker_container_health}
  crit: {type: lambda, value: '"container_status" == ''running'' AND "health_status" == ''unhealthy'''}
  groups: {type: list, value: [{type: string, value: container_name}, {type: string, value: engine_host}]}
  subject: {type: string, value: '{{ index .Tags "container_name" }} on {{ index .Tags "engine_host" }}'}
  problem: {type: string, value: 'fails its health check'}
  recovery: {type: string, value: 'no longer fails its health check'}
