template-id: disk_full_soon
vars:
  pending: {type: duration, value: 30m}
  ignored_types: {type: regex, value: '^(aufs|autofs|binfmt_misc|bpf|cgroup2?|configfs|cramfs|debugfs|devfs|devpts|devtmpfs|efivarfs|erofs|fuse\.(gvfsd-fuse|lxcfs|portal|snapfuse|squashfuse)|fusectl|hugetlbfs|iso9660|mqueue|nsfs|overlay|proc|pstore|ramfs|rootfs|rpc_pipefs|securityfs|selinuxfs|shm|squashfs|sysfs|tmpfs|tracefs|udf)$'}
