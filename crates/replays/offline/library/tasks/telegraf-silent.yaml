template-id: silent_host
