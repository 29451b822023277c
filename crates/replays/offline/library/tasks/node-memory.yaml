template-id: metric_ratio
vars:
  row: {type: string, value: memory}
  numerator: {type: string, value: node_memory_MemAvailable_bytes}
  denominator: {type: string, value: node_memory_MemTotal_bytes}
  value: {type: lambda, value: '100.0 * (1.0 - "ratio")'}
  warn: {type: float, value: 90.0}
  crit: {type: float, value: 97.0}
  subject: {type: string, value: 'Memory usage on {{ index .Tags "instance" }}'}
