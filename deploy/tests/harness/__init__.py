"""Real Kubernetes and AWS components for the deployment tests, and stand-ins for the parts that cannot run in a test."""
