"""Acts directly on this machine: starts and stops the host process, and runs child programs.

Commands reach most of this through `machine.ThisMachine`, which tests replace with a fake.

    early_host, start_host                    start the host
    shutdown, force_down, deleted_cluster     stop it: normally, if it does not answer, or if its directory is gone
    down_progress, forced_kills               the progress lines of `down`, and the tasks that it had to kill
    child, docker_command                     run a program, or the docker command
    docker_steps                              runs a docker command whose output is for the user
    docker_logins                             passes DOCKER_AUTH_CONFIG to the docker command
    container_commands, foreground_container  `run`, `attach` and `stats` for containers
    stopped_containers, last_run              what a stopped project has left
"""
