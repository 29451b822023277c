template-id: node_disk_usage
