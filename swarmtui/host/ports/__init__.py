"""Forwards the published ports to the tasks, and follows what each task listens on.

published, state     listening on the published ports, and the state of each
forwarding           forwarding their connections to tasks (`targets`: which tasks)
connection_counter   what became of those connections
leaving_tasks        whether a port that is taken will soon be free
dependency_check     whether a process may start, by the ports of its dependencies
missing_addresses    which of those processes could not follow a new port
unhealthy_callers    connections between tasks that need each other to become healthy
bridge               connections from containers to processes
listening/           what each task listens on, according to the kernel
own_ports            the ports at which other clusters refuse the project's tasks
wrong_server/        tasks that connect to one of the project's ports, and reach another program
"""
