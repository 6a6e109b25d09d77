"""Computes the next configuration from a list of membership changes (section 6; dissertation, chapter 4).

Every quorum of one configuration must intersect every quorum of the next. Otherwise two leaders could be elected while
nodes disagree about the configuration. Adding or removing a single voter preserves this. Larger changes go through a
joint configuration (C-old,new), which needs a majority of both the old and the new voters.

    voters 1 2 3    add 4: it joins as a learner             voters 1 2 3 learners 4+
                    4 has caught up                          voters 1 2 3 4
    voters 1 2 3    add 4 and remove 3 in one request        voters 1 2 3 learners 4+(for 3)
                    4 has caught up: two voters change       voters 1 2 4 outgoing 1 2 3
                    the joint configuration is committed     voters 1 2 4

A new voter always starts as a learner, so that commits never wait for an empty log. Removals and demotions take effect
immediately, unless the same request adds a replacement. The old voter then leaves when its replacement is promoted, so
fault tolerance never drops.

A removed id is never reused; a returning node joins as a new member. Removed ids are stored permanently, so that their
messages can be ignored. Otherwise old voters could restart together from their old disks and elect a leader, whose term
the current members would adopt. Each id costs 26 bytes, and at most `REMOVED_MAX` are kept.
"""

from collections.abc import Collection, Iterable, Sequence

import attrs

from swarmtui.raft.configuration import REMOVED_MAX, Configuration, InvalidConfiguration, Member, Promotion
from swarmtui.raft.reasons import Why


class InvalidChange(Exception):
    """The requested change is not valid for the current configuration."""

    def __init__(self, why: Why) -> None:
        super().__init__(str(why))
        self.why = why


@attrs.frozen
class AddLearner:
    """Add a member that receives the log but does not vote."""

    member: Member

    def __str__(self) -> str:
        return f"add learner {self.member.name}"


@attrs.frozen
class AddVoter:
    """Add a learner, or mark an existing one, for promotion to voter once it has caught up."""

    member: Member

    def __str__(self) -> str:
        return f"add voter {self.member.name}"


@attrs.frozen
class Demote:
    """Turn a voter into a learner, or cancel a learner's pending promotion."""

    id: str

    def __str__(self) -> str:
        return f"demote {self.id}"


@attrs.frozen
class Remove:
    """Remove a member permanently."""

    id: str

    def __str__(self) -> str:
        return f"remove {self.id}"


@attrs.frozen
class Move:
    """Change a member's name or address."""

    member: Member

    def __str__(self) -> str:
        return f"move {self.member.name} to {self.member.address}"


Change = AddLearner | AddVoter | Demote | Remove | Move


def affected_member_id(change: Change) -> str:
    return change.id if isinstance(change, Demote | Remove) else change.member.id


def next_configuration(current: Configuration, changes: Sequence[Change]) -> Configuration:
    """Return the configuration that results from applying all `changes` at once. Raises InvalidChange."""
    if not changes:
        raise InvalidChange(Why("members/nothing"))
    subjects = [affected_member_id(change) for change in changes]
    if len(set(subjects)) != len(subjects):
        raise InvalidChange(Why("members/twice", named=" ".join(subjects)))
    if len(current.removed) >= REMOVED_MAX and any(isinstance(change, Remove) for change in changes):
        raise InvalidChange(Why("members/full", removed=len(current.removed), limit=REMOVED_MAX))
    draft = _Draft(current)
    leaving = [change for change in changes if isinstance(change, Demote | Remove) and change.id in draft.voters]
    joining = [change for change in changes if isinstance(change, AddVoter)]
    waiting = leaving[: len(joining)]
    for change in changes:
        if change not in waiting:
            draft.apply_change(change)
    for joins, leaves in zip(joining, waiting, strict=False):
        draft.promotions[joins.member.id] = Promotion(joins.member.id, leaves.id, isinstance(leaves, Demote))
    return draft.finish()


def promote_learners(current: Configuration, ids: Collection[str]) -> Configuration:
    """Return the configuration in which these learners vote and the replaced voters do not. Raises InvalidChange."""
    draft = _Draft(current)
    for id in ids:
        draft.promote(id)
    return draft.finish()


def leave_joint(joint: Configuration) -> Configuration:
    """Return the configuration that follows a joint one (C-new)."""
    return attrs.evolve(joint, outgoing=())


class _Draft:
    """A mutable configuration. `finish` turns it into a simple or a joint configuration."""

    def __init__(self, current: Configuration) -> None:
        if current.is_joint:
            raise InvalidChange(Why("members/joint"))
        self.current = current
        self.voters = {member.id: member for member in current.voters}
        self.learners = {member.id: member for member in current.learners}
        self.promotions = {promotion.id: promotion for promotion in current.promotions}
        self.removed = list(current.removed)

    def apply_change(self, change: Change) -> None:
        match change:
            case AddLearner(member):
                self._add(member)
            case AddVoter(member):
                if member.id not in self.learners:
                    self._add(member)
                elif member.id in self.promotions:
                    raise InvalidChange(Why("members/waits", member=member.name))
                else:
                    self.learners[member.id] = member
                self.promotions[member.id] = Promotion(member.id)
            case Demote(id):
                self._demote(id)
            case Remove(id):
                self._remove(id)
            case Move(member):
                self._update_name_and_address(member)

    def _add(self, member: Member) -> None:
        if member.id in self.removed:
            raise InvalidChange(Why("members/removed", member=member.name, id=member.id))
        if member.id in self.voters or member.id in self.learners:
            kind = "voter" if member.id in self.voters else "learner"
            raise InvalidChange(Why("members/there", member=member.name, kind=kind))
        self.learners[member.id] = member

    def _demote(self, id: str) -> None:
        if id in self.voters:
            self.learners[id] = self.voters.pop(id)
            self._cancel_replacement(id)
        elif id in self.promotions:
            del self.promotions[id]
        else:
            name = self._name(id)
            is_learner = id in self.learners
            raise InvalidChange(
                Why("members/there", member=name, kind="learner")
                if is_learner
                else Why("members/stranger", member=name)
            )

    def _remove(self, id: str) -> None:
        if id not in self.voters and id not in self.learners:
            gone = id in self.removed
            raise InvalidChange(Why("members/gone", member=id) if gone else Why("members/stranger", member=id))
        self.voters.pop(id, None)
        self.learners.pop(id, None)
        self.promotions.pop(id, None)
        self._cancel_replacement(id)
        self.removed.append(id)

    def _cancel_replacement(self, id: str) -> None:
        """Cancel any pending replacement of `id`, which is no longer a voter."""
        for promotion in [pending for pending in self.promotions.values() if pending.instead_of == id]:
            self.promotions[promotion.id] = Promotion(promotion.id)

    def _update_name_and_address(self, member: Member) -> None:
        members = self.voters if member.id in self.voters else self.learners
        if member.id not in members:
            raise InvalidChange(Why("members/stranger", member=f"{member.name} ({member.id})"))
        if members[member.id] == member:
            raise InvalidChange(Why("members/address", member=member.name, address=member.address))
        members[member.id] = member

    def promote(self, id: str) -> None:
        promotion = self.promotions.pop(id, None)
        if promotion is None:
            raise InvalidChange(Why("members/no-wish", member=self._name(id)))
        self.voters[id] = self.learners.pop(id)
        if promotion.instead_of in self.voters:
            if promotion.demotes:
                self._demote(promotion.instead_of)
            else:
                self._remove(promotion.instead_of)

    def finish(self) -> Configuration:
        voters_change = len(self.voters.keys() ^ {member.id for member in self.current.voters})
        try:
            return Configuration(
                voters=tuple(self.voters.values()),
                outgoing=self.current.voters if voters_change > 1 else (),
                learners=tuple(self.learners.values()),
                removed=tuple(self.removed),
                promotions=tuple(self.promotions.values()),
            )
        except InvalidConfiguration as error:
            raise InvalidChange(Why("members/impossible", fault=str(error))) from None

    def _name(self, id: str) -> str:
        member = self.voters.get(id) or self.learners.get(id)
        return member.name if member else id


def why_unsafe_step(current: Configuration, wanted: Configuration) -> str:
    """Return why the step from `current` to `wanted` is unsafe, or "" if all their quorums intersect.

    The leader runs this as an independent check before it appends a configuration.
    """
    voters = _ids(current.voters)
    outgoing = _ids(current.outgoing)
    wanted_voters = _ids(wanted.voters)
    wanted_outgoing = _ids(wanted.outgoing)
    if readmitted := set(current.removed) - set(wanted.removed):
        return f"{' '.join(sorted(readmitted))} was removed permanently"
    if outgoing:
        if wanted_voters == voters and wanted_outgoing in (outgoing, frozenset()):
            return ""
        return "a joint configuration must be followed by its new voters"
    if wanted_outgoing:
        return "" if wanted_outgoing == voters else "the outgoing half must be the current voters"
    changed = len(voters ^ wanted_voters)
    return "" if changed <= 1 else f"{changed} voters change at once: that needs a joint configuration"


def _ids(members: Iterable[Member]) -> frozenset[str]:
    return frozenset(member.id for member in members)
