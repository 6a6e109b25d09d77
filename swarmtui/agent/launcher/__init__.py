"""The launcher: a small process on each node that is the parent of all its tasks and kills them when the node dies.

`client` and `bundle` run in the node. The other modules run in the launcher, which must start quickly and stay small:
they import only the standard library, each other, and a few modules of `platforms` and `util`.

    client, frames           the node's side of the connection, and the protocol
    bundle                   hands the launcher its code from memory
    main                     the event loop and the request handlers
    spawn, streams           start a task's process with its standard streams
    tasks                    tracks each task until its last process exits
    trees                    find, signal and kill all processes of a task
    output, attach           store a task's output, and stream it to attached clients
    limits, cgroups          enforce resource limits
    shortage                 detects a task that exhausts the system's processes
    program_parent           a separate program that supervises one command in the same way
"""
