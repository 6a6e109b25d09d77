"""Changes services that already exist, without applying a project's files.

spec_change        changes one service's spec
renew              replaces a service's tasks and their containers
port_ranges        chooses a free port where a range is given
current_files      rereads the files of its secrets and configs for a restart
finished_services  finds the services that a `start` or `restart` of all must not run again
removal            removes services
"""
