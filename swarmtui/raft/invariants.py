"""Checks one node's invariants on every drain, including in production.

The simulator checks those that span the whole log or cluster (`swarmtui.sim.nodes.invariants`).
"""

from collections.abc import Mapping

from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.progress import Progress
from swarmtui.raft.state import RaftState


def check(core: RaftState, peers: Mapping[str, Progress]) -> None:
    """Check the ordering of this node's log indexes, and of each peer's matchIndex and nextIndex."""
    log = core.log
    last = log.last
    durable = log.durable
    commit = log.commit
    if not core.applied <= core.handed <= commit <= last:
        raise InvariantViolation(
            "applied <= handed <= commit <= last", applied=core.applied, handed=core.handed, commit=commit, last=last
        )
    if not core.handed <= durable <= last:
        raise InvariantViolation("handed <= durable <= last", handed=core.handed, durable=durable, last=last)
    if core.snapshot is not None and not log.base <= core.snapshot.index <= core.applied:
        raise InvariantViolation(
            "base <= snapshot <= applied", base=log.base, snapshot=core.snapshot.index, applied=core.applied
        )
    members = core.members
    if members.index > commit and members.previous is not members.current and members.previous_index > commit:
        raise InvariantViolation(
            "one change of members at a time", previous=members.previous_index, current=members.index, commit=commit
        )
    for peer, progress in peers.items():
        if not progress.match < progress.next <= last + 1:
            raise InvariantViolation(
                "match < next <= last + 1", peer=peer, match=progress.match, next=progress.next, last=last
            )
