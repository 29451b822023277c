template-id: node_cpu
