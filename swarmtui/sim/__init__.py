"""Deterministic simulation of a whole cluster in virtual time.

The simulator runs the production code (`swarmtui.raft`, the manager's loops, proposals and reads) on simulated
networks, disks and clocks. It injects faults and checks invariants at every step:

    parameters   a run's settings, derived from its seed; `scenarios` biases them toward rare situations
    hardware/    the network, disks, files and clocks
    nodes/       the nodes, the event queue, and safety checks across all nodes and disks
    faults/      random load and faults, and faults that rare states trigger
    scheduling/  the manager, agents and an operator, with checks of tasks, jobs and updates
    clients/     clients that write, read, watch and lock keys, or run a bank; `checkers/` checks what they saw
    healing      clears all faults and checks that the cluster recovers; `epoch` recovers from a lost quorum
    cluster      one complete run
    soak         runs new seeds on all cores

Faults include crashes between any two steps, partitions, one-way cuts, broken connections, pauses, clock drift and
false hints that the leader is down. Disks stall, fill up and fail; on a minority of nodes they are corrupted, lost or
restored from an older copy. Membership changes throughout. Once the faults stop, the cluster must recover and serve
every client.

A seed produces the same trace on every machine. Seeds that once failed are regression tests in tests/sim/seeds.txt.
"""
