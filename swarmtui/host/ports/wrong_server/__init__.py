"""Finds the tasks that connect to a port of one of the project's services, and reach another server there.

That can happen at a port that has moved or is taken, if only at ::1 (`health.ports.watched`). The module `watch`
follows the open connections to those ports (`inspection.connection_scan`), for the host's report.

A closed socket has no owner, so a scan misses short connections. If another cluster forwards the port, that one
identifies each caller and refuses it (`network.guard`), and tells the caller's cluster (`datadir.port_watchers`).

These connections are not noticed either:

- one from a container or from another user's process, because its owner cannot be seen;
- one to a port that the file does not have, because no service is known to be meant;
- without moved ports, one to a service that was not started, because the user may be running it by hand;
- on macOS, one to a server that has the port only at ::1;
- on macOS, one of `run` to a port that is taken but has not moved, because reading the connections is slow there.
"""
