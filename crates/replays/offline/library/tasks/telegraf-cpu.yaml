template-id: threshold
vars:
  row: {type: string, value: cpu}
  measurement: {type: string, value: cpu}
  value: {type: lambda, value: '100.0 - "usage_idle"'}
  warn: {type: float, value: 90.0}
  crit: {type: float, value: 98.0}
  pending: {type: duration, value: 15m}
  filter: {type: lambda, value: '"cpu" == ''cpu-total'''}
  subject: {type: string, value: 'CPU usage on {{ index .Tags "host" }}'}
  unit: {type: string, value: ' %'}
