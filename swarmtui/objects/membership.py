"""Maps nodes to Raft member IDs, and computes the size of a quorum.

A removed member discards its log and its vote, so its ID must never be used again. A node that is promoted therefore
becomes a new member, `ID.1`, `ID.2` and so on (swarmkit draws a random Raft ID instead). Its certificate, tasks and
name keep using the node ID.
"""

from functools import lru_cache

TERMS_SKIPPED = 1_000_000  # by a forced new cluster; covers eleven days of missed elections at one per second
_SEPARATOR = "."  # Node IDs are alphanumeric.


def member_id(node_id: str, promotions: int) -> str:
    """Return the Raft member ID of a node after this many promotions."""
    return f"{node_id}{_SEPARATOR}{promotions}" if promotions else node_id


def majority(voters: int) -> int:
    """Return the quorum size. `raft.quorum` has its own copy, because `raft` does not import this package."""
    return voters // 2 + 1


@lru_cache(maxsize=1024)  # called for every message
def node_of(member: str) -> str:
    return member.partition(_SEPARATOR)[0]
