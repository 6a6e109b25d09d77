"""Defines and implements every command.

The CLI and the console's keys, `:` line and palette are generated from `registry.REGISTRY`. A command is a definition
(name, parameters, help, risk) and a function `run(context, arguments)`. That function reaches the cluster through the
client, writes to an `Output`, and fails by raising an error with an exit code. Parsing and printing belong to
`swarmtui.interpreter`.

    registry, index  the list of all commands, and a precomputed copy for help and completion
    verbs/           the commands, one module per command or group: start here
    framework/       `Command`, `Context`, errors and output
    options/         options that several commands share
    selection/       selects the project, files and cluster that a command acts on
    query/           resolves targets, determines health and builds listings
    logs/            reads and merges task output
    waiting/         waits for services, jobs and the cluster
    progress/        the progress lines of `up` and `down`
    up/, run/, down/ the plans of these commands, their facts and their steps
    recovery/        recovers an only manager whose log is damaged
    loading/         reads and validates a project's files
    resources/       the secrets, configs, volumes and networks that services use
    ports/           chooses the numbers of ports, and reports those that are taken
    apply/           the one plan by which `up`, `run` and `stack deploy` apply it to the cluster
    stack/           `stack deploy` and `stack rm`
    services/        changes, restarts and removes existing services
    docker_api/      serves Docker's Engine API for a local cluster
    docker_swarm/    runs commands on a real Docker swarm (`--docker`)
    images/          builds container images
    watch/           reacts to changes in source files
    interactive/     connects programs and tasks to the user's terminal
    machine/         starts and stops processes on this machine
    temporary/       runs throwaway clusters for tests
    teaching/        finds and plays lessons
"""
