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

A client calls the leader if it can. Otherwise a follower relays its calls, once that follower has proved that it
reaches the leader by completing a linearizable read. A follower's status cannot prove this, because it still names its
leader after a cut. The client looks for another manager when:

- a write or a lock's renewal is refused for lack of a leader or quorum, or has no answer after
  `write_watchdog.LATE_AFTER_S`. Sending it again never applies it twice.
- a read is refused, or its manager is quiet for `hedged_requests.QUIET_S`. It then goes to all others at once.
- a watch has been idle for `connections.QUIET_S`, and its manager does not report that it leads.
"""
