template-id: threshold
vars:
  row: {type: string, value: memory}
  measurement: {type: string, value: mem}
  value: {type: lambda, value: '100.0 - "available_percent"'}
  warn: {type: float, value: 90.0}
  crit: {type: float, value: 97.0}
  pending: {type: duration, value: 5m}
  subject: {type: string, value: 'Memory usage on {{ index .Tags "host" }}'}
  unit: {type: string, value: ' %'}
