"""Says how the two kinds of cluster differ. The display asks this before it shows what only one of them has."""

import attrs


@attrs.frozen
class Capabilities:
    """The features of one kind of cluster.

    `shows_raft`: it reports terms, votes, logs and each event's node. `injects_faults`: nodes can be killed and links
    cut. `is_local`: it is our own cluster on this machine, and not a Docker swarm. Most differences depend on that.
    """

    shows_raft: bool
    injects_faults: bool
    is_local: bool


LOCAL_CLUSTER = Capabilities(shows_raft=True, injects_faults=True, is_local=True)
DOCKER_SWARM = Capabilities(shows_raft=False, injects_faults=False, is_local=False)
