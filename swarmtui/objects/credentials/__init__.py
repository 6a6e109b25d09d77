"""Keeps credentials out of what swarmtui shows by itself, on a local cluster and on a Docker swarm.

finding   finds them by their names, and by the syntax in which common programs take them
hiding    replaces them in a text or a command
local     applies that to the specs and the output of a local cluster; `docker_swarm.redaction` does so for a swarm
"""
