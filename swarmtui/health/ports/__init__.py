"""Judges the ports of services, from what the host has seen of them. Does no I/O.

troubles      what is wrong with a service's ports; start here
verdict       whether a task answers, by what the kernel has said about its sockets (`history`)
outages       which of its ports have closed, whether or not that is a problem
memory        what both remember of a service's earlier tasks
listening     where the tasks really listen, for display
watched       the ports at which a task may reach the wrong server
guarded       the ports at which another checkout's cluster refuses the project's programs
wrong_server  the words for such a connection
"""
