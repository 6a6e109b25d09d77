"""Keeps a task on the node that has its local volume, and a volume as its file describes it.

rules    which changes may move a task away from its data
advice   the words for such a move, and the constraint that prevents it
options  the settings of a volume that Docker would ignore
checks   reads what the rules need from the swarm, for each kind of command
"""
