"""Maps between Raft members and nodes.

Raft knows members only, and a node that is promoted again is a new one (`objects.membership`). Everybody else speaks of
nodes. So the status is told by nodes, and the role manager's requests are told to raft by members.
"""

from __future__ import annotations

import attrs

from swarmtui.manager.membership import AddMember, Membership, MembershipRequest, Memberships, RemoveMember
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.membership import node_of
from swarmtui.raft.changes import AddVoter, Change, Move, Remove
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.core import RaftCore
from swarmtui.raft.status import Status


def by_nodes(status: Status) -> Status:
    """The same status with every member under its node's id."""
    if all(node_of(member.id) == member.id for member in status.configuration.members):
        return status  # as nearly always
    return attrs.evolve(
        status,
        vote=node_of(status.vote),
        leader=node_of(status.leader),
        heard=tuple(node_of(id) for id in status.heard),
        peers={node_of(id): peer for id, peer in status.peers.items()},
        configuration=_configuration_by_nodes(status.configuration),
    )


def _configuration_by_nodes(configuration: Configuration) -> Configuration:
    def named(members: tuple[Member, ...]) -> tuple[Member, ...]:
        return tuple({node_of(member.id): attrs.evolve(member, id=node_of(member.id)) for member in members}.values())

    voters, outgoing = named(configuration.voters), named(configuration.outgoing)
    vote = {member.id for member in (*voters, *outgoing)}
    return attrs.evolve(
        configuration,
        voters=voters,
        outgoing=outgoing,
        learners=tuple(member for member in named(configuration.learners) if member.id not in vote),
        removed=(),  # members for ever, but their nodes may be back
        promotions=(),
    )


def introduction(manifest: Manifest, own: NodeEntry) -> Configuration | None:
    """The members that a manager knows of which joins a cluster: all managers but itself. None if there is no other."""
    others = tuple(Member(node.member_id, node.name, node.address) for node in manifest.managers if node.id != own.id)
    return Configuration(others) if others else None


def memberships_of(core: RaftCore) -> Memberships:
    """Who is a member, as this core's log has it."""
    members = core.members
    current, votes = members.current, members.current.voter_ids
    return Memberships(
        current=tuple(Membership(one.id, one.name, one.address, one.id in votes) for one in current.members),
        removed=frozenset(current.removed),
        settled=members.index <= core.log.commit and not current.is_joint,
    )


def change_of(request: MembershipRequest) -> Change:
    """The request in raft's terms."""
    member = Member(request.membership.id, request.membership.name, request.membership.address)
    match request:
        case AddMember():
            return AddVoter(member)
        case RemoveMember():
            return Remove(member.id)
        case _:
            return Move(member)
