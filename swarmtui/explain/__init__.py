"""Explains the cluster's behaviour, for `swarmtui explain`, the console's `e` key and its banner.

Pure functions turn `Facts`, what is known at one moment, into an `Explanation`. The command gathers facts from the
nodes. The console takes them from the state on screen, which may be in the past or recorded.

    facts, explanation         the input and output types
    causal_order               the order of events, whatever their timestamps say
    effects                    why a write changed nothing
    rules                      the rules that explanations cite, with their sections in the Raft paper
    elections, entries         terms, votes and the log
    services, tasks            where tasks run, what they wait for and why an update fails
    nodes, events, cluster     one node, one event, or everything since the last fault
    faults                     which fault made a node unreachable
"""
