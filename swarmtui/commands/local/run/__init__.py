"""`run`, which executes one command in a service's environment. Start with `plan`.

prepare           gathers the facts, asks `plan` for the steps, and carries them out
dependencies      keeps the service's dependencies running meanwhile
earlier_jobs      the jobs that run before a job that depends on them
kept_path         warns if this shell would run another program
watched_ports     the ports at which the command may reach another server than the project's
wrong_server      warns if the command connects to another server than the project's
connection_watch  follows its connections for that
"""
