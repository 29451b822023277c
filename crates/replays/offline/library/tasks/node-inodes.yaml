template-id: node_disk_usage
vars:
  row: {type: string, value: inodes}
  free_metric: {type: string, value: node_filesystem_files_free}
  size_metric: {type: string, value: node_filesystem_files}
  subject: {type: string, value: 'The inode table of {{ index .Tags "mountpoint" }} on {{ index .Tags "instance" }}'}
