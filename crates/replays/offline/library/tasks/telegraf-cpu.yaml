template-id: cpu_usage
