"""Determines the leader and the quorum from the reports of the managers and the host.

Silence says nothing: on a busy machine a manager that is well answers late. So whoever answers is believed about the others: a
leader says whom it hears, and a follower that has not lost its leader says that there is one, which has a majority or will
step down by itself within an election timeout. That nobody leads is known only where too few are silent to have a leader
among themselves; who is known not to run is not silent.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

import attrs

from swarmtui.objects.membership import majority
from swarmtui.wire.node_calls import NodeReport


@attrs.frozen
class Quorum:
    """`reachable` of `voters` are with the leader; with no leader it is the most that any manager that answers can reach.
    `held`: somebody leads, so writes are taken. `known` is False if too few answered to tell."""

    voters: int
    needed: int
    reachable: int
    held: bool
    known: bool = True


@attrs.frozen
class Judgement:
    """`leader` is an id, "" if nobody is known to lead; `term` is the leader's, or the highest that anybody told of.
    `heard` are the voters (ids) that certainly are with the leader, itself included."""

    quorum: Quorum
    leader: str
    term: int
    heard: frozenset[str]


def judge(
    reports: Collection[NodeReport], managers: Collection[str], off: Collection[str], refusing: Collection[str] = ()
) -> Judgement:
    """`managers`: the ids to go by while nobody has said who votes; `off`: of the nodes that are known not to run, though they may
    have been heard a moment ago; `refusing`: of those where nobody listens (yet), who certainly do not lead."""
    spoken = {report.node_id: report for report in reports if report.raft_role}
    leading = _leading(spoken, {*off, *refusing})
    known = leading or max((one for one in spoken.values() if one.voters), key=lambda one: one.last, default=None)
    voters = {id for id, _ in known.voters} if known is not None else set(managers)
    needed = majority(len(voters))
    if leading is not None and not leading.holds_quorum and len(voters - set(off)) < needed:
        leading = None  # whom it follows has just lost its majority

    def living(report: NodeReport) -> frozenset[str]:
        return frozenset((set(report.heard) & voters) - (set(off) - {report.node_id}))

    term = leading.term if leading else max((one.term for one in spoken.values()), default=0)
    if leading is None:
        reachable = max((len(living(one)) for one in spoken.values()), default=0)
        silent = voters - set(spoken) - set(off) - set(refusing)
        return Judgement(Quorum(len(voters), needed, reachable, False, len(silent) < needed), "", term, frozenset())
    if leading.holds_quorum:
        heard = living(leading)
        return Judgement(Quorum(len(voters), needed, len(heard), True), leading.node_id, term, heard)
    leader = leading.leader_id
    following = {id for id, one in spoken.items() if one.leader_id == leader and one.term == term}
    heard = frozenset(({leader} | following) & voters)
    reachable = max(needed, len(heard))  # some of those that it hears are silent to us
    return Judgement(Quorum(len(voters), needed, reachable, True), leader, term, heard)


def _leading(spoken: Mapping[str, NodeReport], off: Collection[str]) -> NodeReport | None:
    """Whose word it is that somebody leads: the leader's own, else a follower's about one that has not spoken."""

    def believed(one: NodeReport) -> bool:
        return one.holds_quorum or bool(one.leader_id and one.leader_id not in spoken and one.leader_id not in off)

    return max(filter(believed, spoken.values()), key=lambda one: (one.term, one.holds_quorum), default=None)
