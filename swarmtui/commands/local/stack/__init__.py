"""The `stack` commands on a local cluster.

files    reads a stack's files
deploy   `stack deploy`
removal  `stack rm`
"""
