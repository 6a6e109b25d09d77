"""Finds the tasks that connect to a port of one of the project's services, and reach another server there.

lost_ports   the ports at which that can happen: those that have moved, and those that are taken
scan         the open connections to them, and the programs that listen there
watch        follows both for the host's report

A closed socket has no owner, so a scan misses short connections. If another cluster forwards the port, that one
identifies each caller before it answers (`network.guard`), and tells the caller's cluster (`datadir.port_watchers`).
"""
