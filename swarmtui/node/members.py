"""Translates between Raft's member IDs and the node IDs that all other code uses.

The two differ because a node gets a new member ID each time it is promoted (`objects.membership`). Raft's status is
translated to node IDs. The role manager's requests are translated to member IDs.
"""

import attrs

from swarmtui.manager.membership import AddMember, Membership, MembershipRequest, Memberships, RemoveMember
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.membership import node_of
from swarmtui.raft.changes import AddVoter, Change, Move, Remove
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.core import RaftCore
from swarmtui.raft.status import Status


def with_node_ids(status: Status) -> Status:
    """Return the status with each member ID replaced by its node ID."""
    if all(node_of(member.id) == member.id for member in status.configuration.members):
        return status  # the usual case
    return attrs.evolve(
        status,
        vote=node_of(status.vote),
        leader=node_of(status.leader),
        heard=tuple(node_of(id) for id in status.heard),
        peers={node_of(id): peer for id, peer in status.peers.items()},
        configuration=_configuration_with_node_ids(status.configuration),
    )


def _configuration_with_node_ids(configuration: Configuration) -> Configuration:
    def members_with_node_ids(members: tuple[Member, ...]) -> tuple[Member, ...]:
        by_node_id = {node_of(member.id): attrs.evolve(member, id=node_of(member.id)) for member in members}
        return tuple(by_node_id.values())

    voters = members_with_node_ids(configuration.voters)
    outgoing = members_with_node_ids(configuration.outgoing)
    voter_ids = {member.id for member in (*voters, *outgoing)}
    return attrs.evolve(
        configuration,
        voters=voters,
        outgoing=outgoing,
        learners=tuple(
            member for member in members_with_node_ids(configuration.learners) if member.id not in voter_ids
        ),
        removed=(),  # a member is removed permanently, but its node may have rejoined
        promotions=(),
    )


def initial_configuration(manifest: Manifest, joiner: NodeEntry) -> Configuration | None:
    """Return the initial configuration of a joining manager: all other managers, or None if there are none."""
    others = tuple(
        Member(node.member_id, node.name, node.address) for node in manifest.managers if node.id != joiner.id
    )
    return Configuration(others) if others else None


def current_memberships(core: RaftCore) -> Memberships:
    members = core.members
    current = members.current
    voter_ids = members.current.voter_ids
    memberships = tuple(
        Membership(member.id, member.name, member.address, member.id in voter_ids) for member in current.members
    )
    is_settled = members.index <= core.log.commit and not current.is_joint
    return Memberships(current=memberships, removed=frozenset(current.removed), settled=is_settled)


def to_raft_change(request: MembershipRequest) -> Change:
    member = Member(request.membership.id, request.membership.name, request.membership.address)
    match request:
        case AddMember():
            return AddVoter(member)
        case RemoveMember():
            return Remove(member.id)
        case _:
            return Move(member)
