"""What runs on the leader: the dispatcher, and control loops such as the orchestrators, scheduler and role manager.

The life of a task, in which each step is a change to the store that triggers the next:

    orchestrator/   creates the task from its service's spec, in state PENDING
    scheduler       chooses a node: ASSIGNED
    dispatcher/     sends the task to that node's agent, and stores the agent's reports: ACCEPTED .. RUNNING
    orchestrator/   replaces the task when it exits, loses its node or is outdated

Each change is made by a `ControlLoop` (`reconciler`): a plain class with no clock, randomness, await or thread. It
receives store changes and returns `Decision`s (atomic groups of operations) and its next deadline. `driver` turns one
loop's decisions into transactions, and `manager` combines all loops. `runner` runs that `Manager` in trio; the
simulator runs it in virtual time.

- A loop can rebuild all its state from the store, so nothing is lost when the leader changes.
- At most one transaction is pending per service, slot, node or task. If its outcome is unknown, the loop reads the
  store again instead of retrying.
- Running a loop again proposes nothing if nothing has changed.
- Loops communicate with each other only through the store. The `Dispatcher` is not a `ControlLoop`: it proposes
  nothing, and directly calls two loops that do, `ReportWriter` and `NodeHealthMonitor`.

`roles` promotes and demotes nodes, `leases` expires locks, and `genesis` creates a new cluster's records. `leadership`
and `membership` are the interfaces to the node: this package does not access sockets, disks or Raft directly. Modules
name the github.com/moby/swarmkit package whose rules they follow, and note deliberate differences.
"""
