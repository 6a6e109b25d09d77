"""The control loops that run on the leader: orchestrators, scheduler, dispatcher and role manager.

Every task passes through these stages:

    service spec -> orchestrator creates the task: PENDING (allocator) -> scheduler: ASSIGNED to a node
    -> dispatcher sends it to the node's agent: ACCEPTED .. RUNNING -> dispatcher stores the report -> orchestrator

Each stage except the dispatcher is a `Reconciler`: a plain class with no clock, randomness, await or thread. It receives store
changes and returns `Decision`s (atomic groups of operations) and its next deadline. `driver` steps one reconciler and `manager`
steps them all. Only `loop` uses trio; the simulator drives the same `Manager` in virtual time.

- A reconciler can rebuild all its state from the store, so nothing is lost when the leader changes.
- At most one transaction is pending per service, slot, node or task. After an unknown outcome, the reconciler reads the store
  again instead of retrying.
- If nothing has changed, a second step proposes nothing.
- Reconcilers communicate only through the store.

Modules name the github.com/moby/swarmkit package whose rules they follow, and note deliberate differences.

This package does not access sockets, disks or Raft directly. A node's health depends only on its session and on whether its
address accepts connections.
"""
