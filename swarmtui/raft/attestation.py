"""Linearizable reads in which the client queries a quorum directly.

The client asks one member for the value and, in parallel, other members for an attestation. Each replies from memory
with its term. A leader that has committed an entry in its term also returns its commitIndex and a quorum chosen from
the queried members. The value may be used if:

1. one member is the leader, in term T with commitIndex C;
2. every member of the quorum it named has replied;
3. all of them report a term <= T; and
4. the value was read at an index >= C.

This takes two network hops, where ReadIndex (`reads`) takes four. It adapts quorum reads (Charapko et al., HotStorage
2019). Because the leader takes part, the client need not wait for writes in progress.

The value reflects every write acknowledged before the read began:

- A write from a term before T was in the leader's log when it was elected, and the leader has committed a later entry.
- A write from term T was committed by this leader before it replied.
- A write from a later term cannot exist. A majority would have entered that term, and any majority that can elect a
  leader intersects the named quorum. The common member would have reported a term > T. A crash cannot erase that term,
  because a member persists a term before voting or acknowledging entries in it (`ballot`).

Attestations must therefore be requested after the read begins, and cannot be reused. They promise nothing about the
future. A deposed leader may still reply, but a member of its successor's quorum will report the higher term.
"""

from collections.abc import Collection
from typing import TYPE_CHECKING

from msgspec import Struct

if TYPE_CHECKING:
    from swarmtui.raft.core import RaftCore


class Attestation(Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A member's view of the current term and leader.

    `quorum` and `commit` are set only by a leader that can serve reads: `quorum` lists the queried voters, including
    the leader if it votes. `leader` is a hint, or "" if unknown.
    """

    member: str
    term: int
    leader: str
    commit: int
    quorum: tuple[str, ...]


def attest(core: RaftCore, queried_ids: Collection[str]) -> Attestation:
    """Return this node's attestation. `queried_ids` are all members that the client asked; only voters count."""
    quorum = core.quorum_among(queried_ids)
    return Attestation(core.node_id, core.ballot.term, core.role.leader, core.log.commit if quorum else 0, quorum)


def is_read_linearizable(read_index: int, attestations: Collection[Attestation]) -> bool:
    """Return whether a value read at `read_index` is linearizable.

    The value must be read atomically with its member's attestation, and all attestations must be given after the read
    began.
    """
    leaders = [attestation for attestation in attestations if attestation.quorum]
    if not leaders:
        return False
    leader = max(leaders, key=lambda attestation: attestation.term)
    vouching = {attestation.member for attestation in attestations if attestation.term <= leader.term}
    return vouching.issuperset(leader.quorum) and read_index >= leader.commit
