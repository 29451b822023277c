template-id: disk_full_soon
vars:
  filter: {type: lambda, value: '(!isPresent("mode") OR "mode" != ''ro'')'}
