"""Changes services that already exist, without applying a project's files.

spec_change        changes one service's spec
restart, renew     replace a service's tasks, or also their containers
current_files      rereads the files of its secrets and configs for a restart
finished_services  finds the services that a `start` or `restart` of all must not run again
removal            removes services
"""
