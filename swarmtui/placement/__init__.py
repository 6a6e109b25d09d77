"""Pure functions that choose a node for a task.

The scheduler, `explain` and `service rebalance` all use them, so explanations match the scheduler's decisions.

    node_usage    counts each node's tasks and reservations
    filters       finds the nodes that can run a task, and says why the others cannot
    choice        picks one of them, using `spread`
    rebalance     plans which running tasks to replace on other nodes
"""
