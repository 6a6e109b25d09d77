"""Gives all ports of a project new numbers, for `up --free-ports` and temporary clusters.

The addresses in a service's settings follow in `objects.moved_ports.table`.

option             decides whether a command moves ports, and records the result; start here
choose             makes the table of new numbers
reservations       finds free numbers, and keeps other commands from choosing the same
remembered         the table that a cluster keeps: when it is read, extended or replaced
apply              puts a table's numbers into the project's services
stored             puts them into the services that the cluster has stored
old_addresses      finds the settings that still have an old number
missing_addresses  names the processes that show no address that could follow
warnings           warns of both, and of the holders of the old ports
"""
