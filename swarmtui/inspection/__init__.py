"""Asks the kernel and the engine about tasks and ports, for the agent, the host and the commands alike.

Nothing here disturbs the programs that it looks at. The functions that ask the kernel block.

usage            a task's processes, and their CPU, memory and disk usage
container_usage  the same of a container
frozen_tasks     the tasks that another program has paused or killed
port_lookup      finds who holds a port
port_holder      the result, and the words for it in every message
holder_cache     remembers those results for a while
connection_scan  finds the open connections to some ports
"""
