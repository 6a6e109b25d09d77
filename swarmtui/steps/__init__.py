"""The steps of Raft nodes: what a node received or did, what it sent, and its state afterwards.

Managers and the lab both produce steps, and `console.raft_screen` draws them. Nothing here does any I/O.

    step       the data; start here
    capture    copies a core's state and its messages into that data
    words      names a message and its fields as the Raft paper does
    narration  says in one sentence what a node did in a step, and why
    history    the steps of all nodes in one order, and each node's state at any of them
    passages   finds an election, the path of an entry or a repair in a history
    outdated   finds the nodes whose last report is older than what the others have heard from them
    deadlocks  says why no leader can be elected
"""
