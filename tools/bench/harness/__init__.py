"""What the load generators share: servers, an HTTP client and a webhook receiver."""
