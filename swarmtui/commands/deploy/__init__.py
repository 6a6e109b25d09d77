"""Reads and checks a project's files, which `commands.apply` then applies.

`project` and `cluster_files` read and validate them, and `apply_secrets` reads their secrets and configs. `stack_files`
and `stack_removal` implement the `stack` commands.

    file_choice, timing, project_config            which files a cluster uses; `up --timing`; `config`
    volume_check, declared_volumes, data_rules     check the declared volumes, and record the rules for their data
    network_check, cluster_networks, port_choice   check the declared networks, and choose ports
    temporary_rules                                refuses files that would lead a test to the development cluster
    spec_change, restart, renew, current_files     change one service, or replace its tasks
"""
