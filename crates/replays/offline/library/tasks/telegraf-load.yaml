template-id: threshold
vars:
  row: {type: string, value: load}
  measurement: {type: string, value: system}
  value: {type: lambda, value: '"load5" / float("n_cpus")'}
  warn: {type: float, value: 2.0}
  crit: {type: float, value: 4.0}
  pending: {type: duration, value: 15m}
  filter: {type: lambda, value: 'isPresent("load5")'}
  subject: {type: string, value: 'Load on {{ index .Tags "host" }}'}
  unit: {type: string, value: ' per core'}
