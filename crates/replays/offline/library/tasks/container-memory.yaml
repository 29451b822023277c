template-id: container_usage
vars:
  row: {type: string, value: container_memory}
  measurement: {type: string, value: docker_container_mem}
  value: {type: lambda, value: '"usage_percent"'}
  filter: {type: lambda, value: 'isPresent("usage_percent")'}
  warn: {type: float, value: 90.0}
  crit: {type: float, value: 98.0}
  pending: {type: duration, value: 10m}
  subject: {type: string, value: 'Memory usage of {{ index .Tags "container_name" }} on {{ index .Tags "engine_host" }}'}
