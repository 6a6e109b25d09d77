"""commands: the one registry of what a person can order: name, parameters, help, risk, undo, effect on the quorum.

The command line, the console's keys, its `:` line and its palette are generated from `registry.REGISTRY`. A command is data plus
one function `run(context, arguments)`, which speaks to the cluster through the client only and shows what it finds through an
`Output`. What goes wrong is an exception of `errors` or of the client, each with one line of text and an exit code.

    command        what a command is: Command, Parameter, Arguments, Context; follow_ups: what the shell does after one
    registry       the list of all commands; index: the same as a file, for help and mistakes
    output         what a command shows: listings, documents, lines, progress
    ports          what is needed of the client; machine_port: of the machine; machine: the real one
    targets        from the words `n1`, `web.2`, `leader` to nodes, tasks and services
    effects        what a command would do to the quorum and to last replicas: pure arithmetic; asking: asks the user first
    quorum_advice  what brings a quorum back, in each state
    bring_up       `up`: up_plan finds the project, apply_file writes its services, healthy and service_wait wait for them
    headline       the state that `status` and the console show, from cluster_health and service_trouble
    up_apply       the half of `up` that needs a running host; run_dependencies: the `up` that `run` does first

The commands themselves stand in one module a subject: `status`, `nodes`, `services`, `tasks`, `kv`, `faults` and so on. This package never
prints, never exits and splits no words.
"""
