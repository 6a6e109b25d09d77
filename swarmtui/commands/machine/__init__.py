"""What commands do on this machine without a node: start and stop the host, run child programs, inspect ports."""
