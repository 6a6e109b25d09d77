"""The host: the parent process of a cluster's nodes on one machine.

   up --> host process --> power pipe --> node process --> launcher --> tasks
             |- commands: kill, stop, start, restart, pause, resume, link faults, heal, undo, shut down
             `- published ports: 127.0.0.1:8080 --> running tasks

A node's standard input is a pipe, and only the host holds its other end. It is called the power pipe because it acts as
the node's power cord: the node exits when it closes. Killing the host therefore acts like a power failure, and the next
`up` resumes from disk. Likewise, a node's power state says whether it is running, paused, stopped or killed.

Each cluster directory has one host, enforced by `host.lock`. When the system runs out of processes, descriptors or disk
space, the host reports an event and retries instead of exiting.

The host takes no part in consensus or failure detection. It restarts a node on its own only after a disk failure.

   main, process, host     the process and its main nursery
   late_directory          how a host that was started early learns its directory
   answers, node_client    the calls that the host serves, and those that it makes to nodes
   feed                    the host's copy of the services, tasks and nodes, read from the managers (`task_table`)
   node_control, faults    control of all nodes, and the injected faults (`pacing`: slow motion)
   task_timers             the time limits of killed and paused tasks
   supervisor, node_run    one node's process (`processes`: signals to its whole process tree)
   node_registry, roles    adding and removing nodes, and changing their roles
   frozen_watch            which tasks another program has paused (`poller`: when to poll the tasks)
   pinned_images           the tags that keep the services' images on the engine
   manual_counts           the replica counts that differ from the file's, for commands to read while it is down
   events, journal, log    the host's events, in memory and on disk
   retries, leftovers      recovery from failed background work, and from a crash of the previous host
   served_directory        detecting that the cluster directory was moved, or lost files
   running_managers        the host's own reads and writes of the store
   startup                 holding the services until `up` has applied the project
   shutdown, ending_order  `down`
   ports/                  published ports, and what each task listens on
   network/                network faults between tasks
   forking/                starting node processes and the warm process
   provision/              creating, restoring and recovering cluster directories
"""
