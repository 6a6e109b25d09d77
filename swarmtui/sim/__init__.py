"""Deterministic simulation of a whole cluster in virtual time.

The simulator runs the production code (`swarmtui.raft`, the manager's loops, proposals and reads) on simulated
networks, disks and clocks. It injects faults and checks invariants at every step:

    parameters  a run's settings, derived from its seed; `scenarios` biases them toward rare situations
    invariants  safety checks across all nodes and disks
    simulation  the event queue and the trace; `network`, `disk`, `files` and `clock` are the hardware
    testbed     the nodes (`node`) and the messages between them
    faults      random load and faults; `timed_faults` are triggered by rare states
    scheduling  the manager (`leader_manager`), `agents` and an `operator`; `transitions` checks task states
    clients     kv clients, whose `history` is checked by `linearizability`
    watchers    watch those keys, checked by `watch_history`; `contenders` use a lock, checked by `lock_history`
    healing     clears all faults and checks that the cluster recovers; `epoch` recovers from a lost quorum
    cluster     one complete run
    soak        runs new seeds on all cores

Faults include crashes between any two steps, partitions, one-way cuts, broken connections, pauses, clock drift and
false hints that the leader is down. Disks stall, fill up and fail; on a minority of nodes they are corrupted, lost or
restored from an older copy. Membership changes throughout. Once the faults stop, the cluster must recover and serve
every client.

A seed produces the same trace on every machine. Seeds that once failed are regression tests in tests/sim/seeds.txt.
"""
