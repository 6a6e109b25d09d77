"""Applies configuration changes to this node: whether it may campaign, and which peers it ignores.

Voting rights change as soon as a configuration is appended. Irreversible steps wait until it is committed, when no new
leader can revert it: only then is a removed id barred, or this node expelled.
"""

from swarmtui.raft.effects import Expelled, MembersChanged, Role
from swarmtui.raft.messages import AnyMessage, RemovedNotice
from swarmtui.raft.notes import Note
from swarmtui.raft.reasons import Why
from swarmtui.raft.state import NEVER, RaftState

FOLLOWING = (Role.FOLLOWER, Role.LEARNER)


def may_campaign(core: RaftState, asked_by_leader: bool) -> bool:
    """Return whether this node may start an election.

    Any voter may. So may a former voter whose removal is uncommitted, but only on its own timeout. If no other node has
    that entry, this may be the only node that can win (dissertation 4.2.2).
    """
    if core.own_membership.expelled:
        return False
    was_voter = core.own_membership.settles_at != NEVER and core.node_id in core.members.previous.voter_ids
    return core.is_voter or (was_voter and not asked_by_leader)


def why_no_campaign(core: RaftState, *, asked_by_leader: bool) -> Why | None:
    """Return why this node cannot start an election now, or None if it can."""
    if not may_campaign(core, asked_by_leader=asked_by_leader):
        return Why("no-voter", node=core.name(core.node_id))
    if core.incoming.installing is not None:
        return Why("installing", index=core.incoming.installing.index)
    return Why("disk-hangs", patience_ms=round(core.disk_patience_s * 1000)) if core.disk_is_stuck() else None


def on_changed(core: RaftState, why: Why | None = None, *, is_news: bool = True) -> None:
    """Handle a change of configuration caused by an append, a truncation or a snapshot.

    A snapshot moves the configuration to its own index, which is no news if the members are the same.
    """
    members = core.members
    core.role.on_members_changed()
    if is_news:
        core.narrate(Note.MEMBERS, why, configuration=str(members.current), since=members.index)
    core.emit(MembersChanged(members.index, members.current, members.index <= core.log.commit))
    enforce_removals(core)
    _announce_role(core)


def on_committed(core: RaftState) -> None:
    """Handle the commit of a configuration, which may be the current one or its predecessor."""
    index, configuration = core.members.entry_at(core.log.commit)
    core.emit(MembersChanged(index, configuration, True))
    enforce_removals(core)


def enforce_removals(core: RaftState) -> None:
    """Bar the members whose removal is committed, so their messages are ignored. Expel this node if it is barred."""
    members = core.members
    commit = core.log.commit
    index, configuration = members.entry_at(commit)
    core.own_membership.settles_at = next((at for at in (members.previous_index, members.index) if at > commit), NEVER)
    core.own_membership.barred = configuration.departed_ids
    if core.node_id in core.own_membership.barred:
        _expel(core, Why("removed", index=index))


def _announce_role(core: RaftState) -> None:
    """Emit RoleChanged if this node changed between follower and learner."""
    own = core.own_membership
    index = core.members.index
    before = own.votes
    own.votes = core.is_voter
    if before != own.votes and core.role.kind in FOLLOWING:
        core.emit_role_changed(Why("made-voter", index=index) if own.votes else Why("voter-no-more", index=index))


# ---- removed members ----


def send_removed_notice(core: RaftState, peer: str) -> None:
    core.send(
        RemovedNotice(
            cluster=core.cluster, source=core.node_id, target=peer, term=core.ballot.term, index=core.members.index
        )
    )


def on_removed_notice(core: RaftState, notice: RemovedNotice) -> None:
    """Handle a RemovedNotice. It is never stale, because a committed removal is permanent."""
    why = Why("removed/told", by=core.name(notice.source), index=notice.index)
    _expel(core, why)
    if core.role.kind not in FOLLOWING:
        core.become_follower(core.ballot.term, "", why)


def _expel(core: RaftState, why: Why) -> None:
    if not core.own_membership.expelled:
        core.own_membership.expelled = str(why)
        core.emit(Expelled(why))


def on_removed_sender(core: RaftState, message: AnyMessage) -> None:
    """Drop a message from a removed member and reply with a RemovedNotice."""
    core.drop(message, Why("barred", sender=core.name(message.source)))
    if not isinstance(message, RemovedNotice):
        send_removed_notice(core, message.source)
