"""Reads a project's files and applies them to a cluster.

`project` and `cluster_files` read and validate it, `apply_file` and `apply_secrets` write it to the cluster, and
`stack_files` and `stack_removal` implement the `stack` commands. The other modules each handle one aspect, such as
ports, volumes or restarts.
"""
