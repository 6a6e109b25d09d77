"""The node process, which connects the other packages and runs them in one nursery.

    run           starts a node from its directory
    power_pipe    the pipe from the host (the nodes' parent process), whose closing kills the node
    node          the parts of every node; manager_side adds a manager's parts, which role_switch starts and stops
    answers       handles client calls
    replication/  drives the Raft core: proposals, reads, the disk, snapshots and the connections to peers
    leadership    runs the manager's loops from when the leader's first entry is applied until it steps down
    sessions      routes messages between agents (agent_session) and the leader's dispatcher
    reporting/    events and status updates for observers; journal writes them to disk

The path of a write, with the modules of `replication/`:

    1. `answers` receives the Propose call. `writes` forwards it to the leader, unless this node is the leader.
    2. `proposals` packs its transactions into log entries, and `consensus` feeds those to the Raft core.
    3. `disk` writes the entries while `peers` sends them to the followers, whose `consensus` and `disk` do likewise.
    4. Once a majority has an entry on disk, `consensus` on each manager applies it to that manager's store.
    5. `proposals` gives the store's results to the waiting call, which sends them to the client.

Decisions about consensus, scheduling and tasks belong in other packages. A disk failure or a violated invariant
terminates the process, and only a new process may reopen the directory.
"""
