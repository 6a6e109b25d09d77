"""Keeps the list of guarded ports, at which the cluster of another checkout refuses this project's tasks.

Two checkouts both give 5432 to their `db`, but only the first can listen there. The guard keeps the second one's tasks
out of the first one's database (`network.guard`). It is off if the user asks for that database, as by `scale db=0`.

`up` declares the ports of the files (`commands.up.own_ports`). The host then follows the services in the store,
whichever client changes them.

rules    which of the declared ports are guarded
record   applies the rules after each change, and writes the result (`datadir.markers.own_ports`)
"""
