"""Defines and implements every command.

The CLI and the console's keys, `:` line and palette are generated from `registry.REGISTRY`. A command is a definition
(name, parameters, help, risk) and a function `run(context, arguments)`. That function reaches the cluster through the
client, writes to an `Output`, and fails by raising an error with an exit code. Parsing and printing belong to
`swarmtui.interpreter`.

A folder imports only from the groups below its own, and the three uses do not import each other:

    registry       the list of all commands

    verbs/         what can be typed, one module per command or group: start here

    local/         runs a project on this machine
    docker_swarm/  runs commands on a real Docker swarm (`--docker`)
    docker_api/    serves Docker's Engine API for a local cluster

    cluster/       reads and changes a running cluster, and waits for it

    workspace/     selects a project, and reads its files

    machine/       starts and stops processes on this machine

    framework/     `Command`, `Context`, errors, output and shared options

    interactive/   connects programs and tasks to the user's terminal
"""
