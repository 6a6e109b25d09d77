"""The role manager's interface to Raft: the current members and membership change requests.

Protocols and plain data only; `node` implements them on raft, tests on a table. A node has a membership while it is a
manager, under an id of its own (`objects.membership`).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

import attrs

from swarmtui.objects.membership import node_of


@attrs.frozen
class Membership:
    """One member. `votes`: its vote counts; else it is a learner that is being caught up, or waits to be."""

    id: str
    name: str
    address: str
    votes: bool = True

    @property
    def node_id(self) -> str:
        return node_of(self.id)


@attrs.frozen
class Memberships:
    """Who is a member. `settled`: that is committed, and no step of a larger change is under way. `removed` were members
    once and can never be again."""

    current: tuple[Membership, ...]
    removed: frozenset[str] = frozenset()
    settled: bool = True

    def of_node(self, node_id: str) -> list[Membership]:
        return [one for one in self.current if one.node_id == node_id]


@attrs.frozen
class AddMember:
    """Let this member in: it receives the log first, and votes when it has caught up."""

    membership: Membership

    def __str__(self) -> str:
        return f"{self.membership.name} joins as a learner at {self.membership.address}"


@attrs.frozen
class RemoveMember:
    """Put this member out, for ever."""

    membership: Membership

    def __str__(self) -> str:
        return (
            f"{self.membership.name} is removed as a voter"
            if self.membership.votes
            else f"{self.membership.name} is removed as a learner"
        )


@attrs.frozen
class MoveMember:
    """Another name or address for this member."""

    membership: Membership

    def __str__(self) -> str:
        return f"{self.membership.name} changes its address to {self.membership.address}"


MembershipRequest = AddMember | RemoveMember | MoveMember


@attrs.frozen
class Refusal:
    """Nothing was changed. `rule` is a short fixed name (quorum, leader-leaves, in-flight …), `reason` has the operands."""

    rule: str
    reason: str


class MembersView(Protocol):
    """What is decided from."""

    def memberships(self) -> Memberships:
        """As the leader's own log has them, committed or not."""
        ...

    def is_ready(self, node_id: str) -> bool:
        """The node speaks to this one with a manager's certificate: its manager's side is open."""
        ...


class MembershipPort(MembersView, Protocol):
    """And how the decisions are carried out."""

    def watch(self, ring: Callable[[], None] | None) -> None:
        """Call `ring` whenever memberships or readiness may be different; None: no longer."""
        ...

    async def change(self, request: MembershipRequest) -> Refusal | None:
        """None once the change is begun: it is in force here, and what becomes of it shows in the memberships."""
        ...
