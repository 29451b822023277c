template-id: disk_full_soon
vars:
  pending: {type: duration, value: 30m}
