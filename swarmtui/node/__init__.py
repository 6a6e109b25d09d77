"""The node process, which connects the other packages and runs them in one nursery.

    bytes ──wire──▶ peers ──▶ consensus (owns the raft core) ──▶ disk thread ──▶ storage
                      │            │ apply
                      │            ▼
                      │          store ──watch──▶ leadership (manager, only while leading)
                      │            ▲ transactions        │ assignments
    clients ─────▶ answers ──▶ proposals                 ▼
                      └────────────────────────────── sessions ◀──▶ agent ──▶ launcher ──▶ tasks

    run           starts a node from its directory; power_pipe kills it when the host exits
    node          the parts of every node; manager_side adds a manager's parts, which role_switch starts and stops
    consensus     drives the Raft core and carries out its effects; disk performs its writes on one thread
    writes        proposes a client's write or forwards it to the leader; proposals and reads track the pending requests
    leadership    runs the manager from the moment the leader's first entry is applied until it steps down
    answers       handles client calls; observers streams events to clients

Decisions about consensus, scheduling and tasks belong in other packages. A disk failure or a violated invariant terminates the
process, and only a new process may reopen the directory.
"""
