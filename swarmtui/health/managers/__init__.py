"""Judges the managers: who leads, and how many failures writes survive. Does no I/O.

assessment      who leads, according to the managers' reports
quorum          how many managers may still fail
partitions      which managers can reach each other, now or after a partition
connectivity    whether writes go on, and how many failures they survive, while links are cut
split           whether a Docker swarm has split into sides with leaders of their own
manager_repair  the commands that repair a Docker swarm's managers
"""
