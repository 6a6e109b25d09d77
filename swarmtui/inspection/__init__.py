"""Asks the kernel about this machine's tasks and ports, for the agent, the host and the commands alike.

Nothing here disturbs the programs that it looks at. Its functions block.

usage            a task's processes, and their CPU, memory and disk usage
port_lookup      finds who holds a port
port_holder      the result, and the words for it in every message
holder_cache     remembers those results for a while
connection_scan  finds the open connections to some ports
"""
