"""Reads a project's files and applies them to a cluster.

`project` and `cluster_files` read and validate it, and `service_changes` plans what to write. `apply_file` and
`apply_secrets` write it to the cluster. `stack_files` and `stack_removal` implement the `stack` commands.

    file_choice, timing, project_config            which files a cluster uses; `up --timing`; `config`
    volume_check, declared_volumes, data_rules     check the declared volumes, and record the rules for their data
    network_check, cluster_networks, port_choice   check the declared networks, and choose ports
    port_moves                                     moves a port from one service to another
    temporary_rules                                refuses files that would lead a test to the development cluster
    orphans                                        stops or removes the services that have left the file
    orphan_writers, common_data                    keep a renamed service off the database of its old self
    spec_change, restart, renew, current_files     change one service, or replace its tasks
"""
