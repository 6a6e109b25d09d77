"""The parts of running a task that do not depend on one executor.

executor                     the interface that the process and container executors implement
directory, output            a task's files on its node, and reading its stored output
environment, other_user      a process's command line, variables and user
programs, shell_lines        which program a command runs; quoting a volume's path for a shell
credentials, secret_files    a task's access to `kv`, and its secrets and configs
ports, port_probes           port allocation, and the `tcp` and `http` health checks
volumes, volume_claims       the volumes of processes, and exclusive access to any volume
stored_paths                 resolves the paths in a spec
sweep                        kills the processes that a dead node left running
"""
