"""The words that a user meets, with a line each. The console's help and the manual's glossary are made from them.

A definition uses only words above it, and fits beside its word on a screen of 80 columns.
"""

SERVICE_WORDS = {
    "node": "a machine of the cluster, or a process that stands for one",
    "service": "a program, and how many copies (replicas) of it should run",
    "task": "one copy of a service: a process or container on one node",
    "slot": "a task's place, such as web.2; its replacement keeps it",
}
SWARM_WORDS = {
    "manager": "a node that keeps a copy of the cluster's state, and votes",
    "worker": "a node that only runs tasks",
    "write": "a change to the state, such as a new service or value",
    "leader": "the manager elected to order all writes and to place tasks",
    "quorum": "a majority of the managers; each write or election needs one",
    "zone": "a label for nodes that may fail together, as in one rack",
    "drain": "to move all tasks off a node, and keep new ones away",
}
RAFT_WORDS = {
    "log": "all writes in order; replicated: every manager has a copy",
    "index": "the position of an entry in the log",
    "committed": "final, because the leader has stored it on a quorum",
    "follower": "a manager that copies the leader's log",
    "heartbeat": "a regular message that says that its sender is alive",
    "timer": "a follower's wait for a heartbeat; then it seeks election",
    "candidate": "a manager that asks the others to elect it",
    "term": "an election's number; each term has at most one leader",
    "pre-vote": "a trial election, to see whether a real one could be won",
    "no-op": "the empty entry that a new leader writes first",
    "partition": "a network fault: groups of nodes cannot reach each other",
}
COURSE_WORDS = {
    "consensus": "agreement among machines, although some of them fail",
    "Raft": "the consensus algorithm that keeps the logs the same",
    "failover": "the change from a failed leader to a new one",
    "client": "a program that reads or writes the cluster's state",
    "key": "a name under which a client stores a value",
    "applied": "carried out: a committed entry has changed a manager's state",
    "acknowledged": "reported to the client as committed",
    "desired state": "what should run; the leader keeps making it true",
    "schedule": "to choose the node for a task",
    "rolling update": "replacing a service's tasks a few at a time",
    "rollback": "an update back to a service's previous settings",
    "split vote": "an election in which no candidate gets a quorum",
    "stale read": "a read of one manager's copy, which may be out of date",
    "linearizable read": "a read that sees every write acknowledged before it began",
    "version": "of a key, the index of the entry that last changed it",
    "compare-and-swap": "a write that counts only if the key has a given version",
    "lock": "a key that only one client can hold at a time",
    "lease": "a lock's time limit, which its holder keeps renewing",
    "fencing token": "a number that grows with each holder of a lock",
    "snapshot": "a saved state, which replaces the entries that led to it",
    "voter": "a manager that counts towards the quorum",
    "learner": "a new manager that copies the log, but is not yet a voter",
}
