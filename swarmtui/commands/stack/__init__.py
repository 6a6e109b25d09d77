"""The `stack` commands on a local cluster.

files    reads a stack's files, also for a real Docker swarm
deploy   `stack deploy`
removal  `stack rm`
"""
