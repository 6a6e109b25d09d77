"""The console's backend for a running cluster: observes every node, in trio."""
