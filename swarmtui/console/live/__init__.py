"""The console's backends for a running cluster. They run in trio, which `trio_host` hosts on Textual's event loop.

`cluster_link` observes a local cluster and `swarm_link` a Docker swarm. The other
modules fetch records, log entries, task output, usage and the values of a key for them.
"""
