template-id: metric_sum
vars:
  row: {type: string, value: cpu}
  measurement: {type: string, value: node_cpu_seconds_total}
  filter: {type: lambda, value: '"mode" == ''idle'''}
  cumulative: {type: bool, value: true}
  value: {type: lambda, value: '100.0 * (1.0 - "sum" / float("count"))'}
  warn: {type: float, value: 90.0}
  crit: {type: float, value: 98.0}
  pending: {type: duration, value: 15m}
  groups: {type: list, value: [{type: string, value: instance}]}
  subject: {type: string, value: 'CPU usage on {{ index .Tags "instance" }}'}
  unit: {type: string, value: ' %'}
