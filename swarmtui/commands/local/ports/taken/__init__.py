"""Finds the project's ports that are taken, and says what to do about them.

`inspection.port_lookup` finds a port's holder, and `inspection.port_holder` has the words for it.

port             a taken port, and the sentence that says so
by_cluster       finds the ports that another cluster holds
by_program       finds those that a program outside all clusters holds
bound            finds the ports that a service must bind itself, and another program holds
other_checkouts  finds the settings that lead to another checkout of the repository
report           explains an `up` or `run` that has failed because of a taken port
"""
