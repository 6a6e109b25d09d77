"""The role manager's interface to Raft: the current members and membership change requests. `node` implements it.

A node is a Raft member while it is a manager. Its member ID is derived from its node ID (`objects.membership`).
"""

from collections.abc import Callable
from typing import Protocol

import attrs

from swarmtui.objects.membership import node_of


@attrs.frozen
class Membership:
    """One Raft member. It is a voter if `votes` is true, and otherwise a learner."""

    id: str
    name: str
    address: str
    votes: bool = True

    @property
    def node_id(self) -> str:
        return node_of(self.id)


@attrs.frozen
class Memberships:
    """The Raft configuration. `settled` means that it is committed and no multi-step change is under way. The IDs in
    `removed` can never rejoin.
    """

    current: tuple[Membership, ...]
    removed: frozenset[str] = frozenset()
    settled: bool = True

    def for_node(self, node_id: str) -> list[Membership]:
        return [membership for membership in self.current if membership.node_id == node_id]


@attrs.frozen
class AddMember:
    """Adds a learner, which becomes a voter once it has caught up."""

    membership: Membership

    def __str__(self) -> str:
        return f"{self.membership.name} joins as a learner at {self.membership.address}"


@attrs.frozen
class RemoveMember:
    """Removes a member permanently."""

    membership: Membership

    def __str__(self) -> str:
        role = "voter" if self.membership.votes else "learner"
        return f"{self.membership.name} is removed as a {role}"


@attrs.frozen
class MoveMember:
    """Changes a member's name or address."""

    membership: Membership

    def __str__(self) -> str:
        return f"{self.membership.name} changes its address to {self.membership.address}"


MembershipRequest = AddMember | RemoveMember | MoveMember


@attrs.frozen
class MembershipRefusal:
    """Why Raft refused a request. `rule` is a code such as "quorum", and `reason` has the details."""

    rule: str
    reason: str


class MembersView(Protocol):
    """Read access to the Raft membership."""

    def memberships(self) -> Memberships:
        """Return the latest configuration in the leader's log, committed or not."""
        ...

    def is_ready(self, node_id: str) -> bool:
        """Whether the node has connected with a manager's certificate, and so can join Raft."""
        ...


class MembershipPort(MembersView, Protocol):
    """Read and write access to the Raft membership."""

    def watch(self, callback: Callable[[], None] | None) -> None:
        """Set the function to call when the membership or a node's readiness may have changed. None removes it."""
        ...

    async def change(self, request: MembershipRequest) -> MembershipRefusal | None:
        """Request a change. Return None once it has begun; its progress then shows in `memberships`."""
        ...
