"""Keeps the facts about what each running task listens on. It asks the kernel, so the programs notice nothing.

watch               the facts of all tasks, for forwarding and for the host's report; start here
process_sockets     reads the sockets of processes
container_sockets   reads the sockets of a container
port_facts          sums up the sockets of one port
tcp_probe           test connections, for a task whose sockets cannot be read

`health.ports.memory` turns the facts into a verdict and notes.
"""
