template-id: disk_full_soon
vars:
  filter: {type: lambda, value: '"mode" != ''ro'''}
