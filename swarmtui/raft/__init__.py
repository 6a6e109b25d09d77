"""raft: consensus as pure functions of state and event.

`core.RaftCore` is one member, with three verbs:

    feed(input, now)   something happened: time passed, a message came, a write completed, somebody proposes
    drain()            the effects to carry out: send, write, apply, answer
    status(now)        what it says of itself

It has no clock, socket, disk, thread, logger or randomness of its own, so plain function calls test every rule, and `swarmtui.sim`
runs whole clusters of these classes in virtual time. Whoever embeds it owes it this:

1. `feed(Tick())` when `deadline` has come; later is allowed, earlier is harmless. After the machine slept: `Gap` first.
2. Only authenticated messages: `message.source` is who the certificate says.
3. Effects are carried out in the order in which they are drained. Sends may leave at once. Writes, WriteChunk, InstallSnapshot and
   Compact go to the disk in this order, and `Written(sequence)` is fed when that Write *and all before it* are durable.
4. A Write that fails is never followed by another: the node stops. So it does on InvariantViolation.
5. After a restart: `Restored` from the disk, nothing from memory.

What always holds on one node (`invariants` checks it at every drain):

- terms never fall, there is one vote in a term, and applied <= commit, applied <= durable <= last;
- a leader only appends, and commits by counting entries of its own term alone;
- a committed entry is never truncated;
- the configuration in force is the last one in the log, committed or not, and every quorum of it meets every quorum of the next.

Imports go one way: `core` on top, then the roles and their rules, then `state`, which they all share.

docs/internals/raft.md has the order in which things wait for the disk, and says which file answers which question. Messages, inputs, effects,
status, entries, configuration and options are plain data; `text` has one stable line for each.
"""
