template-id: disk_usage
vars:
  row: {type: string, value: inodes}
  measurement: {type: string, value: disk}
  value: {type: lambda, value: '100.0 * float("inodes_used") / float("inodes_total")'}
  warn: {type: float, value: 85.0}
  crit: {type: float, value: 95.0}
  pending: {type: duration, value: 5m}
  filter: {type: lambda, value: 'isPresent("inodes_total") AND "inodes_total" > 0'}
  groups: {type: list, value: [{type: string, value: host}, {type: string, value: path}]}
  subject: {type: string, value: 'The inode table of {{ index .Tags "path" }} on {{ index .Tags "host" }}'}
