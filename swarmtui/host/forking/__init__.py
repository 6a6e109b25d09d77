"""Starts node processes: by forking a preloaded server on Linux, and as fresh interpreters elsewhere.

spawning        the host's side: starts a node either way, and waits for its exit
early_nodes     fresh interpreters, which start while the host is still importing
fork_server     the preloaded process that forks the nodes
command_socket  the socket for commands, and the fork of the warm process that serves it
forks           helpers that clean up a newly forked process
preload         imports that must happen before the package can be replaced on disk
"""
