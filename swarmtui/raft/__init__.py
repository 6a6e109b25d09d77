"""The Raft consensus algorithm, as a deterministic state machine without I/O.

`core.RaftCore` is one member of a cluster. It has three main methods:

    feed(input, now)   report a tick, a message, a completed disk write or a proposal
    drain()            collect the effects to carry out: send, write, apply, reply
    status(now)        read the current state

The core has no clock, socket, disk, thread or source of randomness. Tests drive it with plain function calls, and
`swarmtui.sim` runs whole clusters in virtual time. The caller must:

1. Feed `Tick` when `deadline` is reached. Early and late ticks are safe. If the machine has slept, feed `Gap` first.
2. Deliver only authenticated messages: `message.source` must match the sender's certificate.
3. Carry out effects in the order drained. Messages may be sent immediately. Write, WriteChunk, InstallSnapshot and
   Compact must reach the disk in order. Feed `Written(sequence)` once that Write *and all earlier ones* are durable.
4. Stop the node if a Write fails or InvariantViolation is raised.
5. After a restart, build `Restored` from the disk alone.

Every node maintains these invariants:

- The term never decreases, and a node votes at most once per term.
- applied <= commit, and applied <= durable <= last.
- A leader only appends to its log, and counts replicas only for entries from its own term.
- A committed entry is never truncated.
- The latest configuration in the log is in effect, committed or not. Quorums of consecutive configurations intersect.

"Section" and "Figure" refer to the extended Raft paper (Ongaro and Ousterhout, "In Search of an Understandable
Consensus Algorithm"), and "dissertation" to Ongaro's "Consensus: Bridging Theory and Practice". The paper's names map
to the code as follows:

- RequestVote: `VoteRequest` and `VoteReply`
- AppendEntries: `Append` and `AppendReply`
- InstallSnapshot: `SnapshotChunk` and `SnapshotReply`
- currentTerm, votedFor: `Ballot.term`, `Ballot.vote`
- commitIndex, lastApplied: `Log.commit`, `RaftState.applied`
- nextIndex, matchIndex: `Progress.next`, `Progress.match`

Start with `follower`, `candidate`, `voting` and `leader`. `core` imports the roles, and the roles import the shared
`state`. docs/internals/raft.md is a guide to the other modules.
"""
