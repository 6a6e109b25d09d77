"""Gives a project's ports new numbers, for `up --free-ports` and for temporary clusters.

option        decides whether a command moves ports, and records the result; start here
choose        makes the table of new numbers (`objects.moved_ports.table`)
apply         puts a table's numbers into the project's services
reservations  finds free numbers, and keeps other commands from choosing the same
remembered    the table that a cluster keeps: when it is read, extended or replaced
"""
