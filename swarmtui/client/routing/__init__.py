"""Tracks the nodes of a cluster, keeps the connections to them, and chooses the node to call.

roster           the current nodes, from `cluster.json`
links            the connection to one node or the host
suspects         managers that are unresponsive or partitioned
connections      all of the above for one client, with the last known leader
survey           ranks the managers by their contact with the leader
leader_search    asks all managers at once for the leader, or for one that reaches it
hedged_requests  sends a request to several managers and uses the first acceptable response
host             the client of the host process
injected_faults  that client's network faults, and the warnings about what they miss
"""
