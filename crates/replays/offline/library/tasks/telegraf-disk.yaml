template-id: disk_usage
vars:
  row: {type: string, value: disk}
  measurement: {type: string, value: disk}
  value: {type: lambda, value: '"used_percent"'}
  warn: {type: float, value: 85.0}
  crit: {type: float, value: 95.0}
  pending: {type: duration, value: 5m}
  groups: {type: list, value: [{type: string, value: host}, {type: string, value: path}]}
