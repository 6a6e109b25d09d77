"""Knows the nodes of a cluster, keeps the connections to them, and chooses the node to call."""
