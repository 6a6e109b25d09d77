"""Determines the leader and the quorum from the reports of the managers and the host.

A missing report proves nothing, because on a busy machine even a healthy manager answers late. So the client relies on
what the answering managers say about the others. A leader reports which voters it can reach. A follower reports its
leader, which either has a majority or will step down within an election timeout. "No leader" is certain only if the
silent managers that may still be running are too few to form a majority.
"""

from collections.abc import Collection, Mapping

import attrs
from msgspec import Struct

from swarmtui.health.managers.partitions import Cuts, largest_side_size
from swarmtui.objects.membership import majority
from swarmtui.wire.node_calls import NodeReport


@attrs.frozen
class Quorum:
    """The state of the quorum.

    `reachable` counts the voters in contact with the leader or, without a leader, with the best-connected manager.
    `held` means that there is a leader, so writes are accepted. `known` is False if too few managers answered to be
    sure.
    """

    voters: int
    needed: int
    reachable: int
    held: bool
    known: bool = True


class QuorumAssessment(Struct, frozen=True):
    """The quorum and its leader.

    `leader` is a node ID, or "" if none is known. `term` is the leader's, or else the highest reported. `heard` has the
    IDs of the voters known to be in contact with the leader, including the leader.
    """

    quorum: Quorum
    leader: str
    term: int
    heard: frozenset[str]


def assess_quorum(
    reports: Collection[NodeReport],
    managers: Collection[str],
    off: Collection[str],
    refusing: Collection[str] = (),
    cuts: Cuts = (),
) -> QuorumAssessment:
    """Determine the leader and the quorum from the managers' reports.

    The other arguments hold node IDs. `managers` are assumed to be the voters if no report lists any. `off` are known
    not to be running, even if a report still counts them. `refusing` refused a connection, so none is the leader.
    `cuts` are known to be cut, even if the managers have not noticed.
    """
    by_id = {report.node_id: report for report in reports if report.raft_role}
    off_or_refusing = {*off, *refusing}
    leader_report = _find_leader_report(by_id, off_or_refusing)
    reports_with_voters = (report for report in by_id.values() if report.voters)
    latest_report = leader_report or max(reports_with_voters, key=lambda report: report.last, default=None)
    voters = {id for id, _ in latest_report.voters} if latest_report else set(managers)
    needed = majority(len(voters))
    can_have_majority = len(voters - set(off)) >= needed  # if not, a follower's leader has just lost it

    if leader_report is None or not (leader_report.holds_quorum or can_have_majority):
        reachable = max((len(_reachable_from(report, voters, off, cuts)) for report in by_id.values()), default=0)
        silent = voters - set(by_id) - off_or_refusing
        # Without a report the voters are a guess. After a recovery, a silent manager may be the only one.
        is_certain = len(silent) < (needed if latest_report else 1)
        quorum = Quorum(len(voters), needed, reachable, held=False, known=is_certain)
        return QuorumAssessment(quorum, "", max((report.term for report in by_id.values()), default=0), frozenset())

    leader = leader_report.node_id if leader_report.holds_quorum else leader_report.leader_id
    term = leader_report.term
    if len(_not_cut_from(leader, voters, cuts)) < needed:  # It is cut off from its majority, and has yet to notice.
        reachable = largest_side_size(voters - off_or_refusing, cuts)
        return QuorumAssessment(Quorum(len(voters), needed, reachable, held=False), "", term, frozenset())

    if leader_report.holds_quorum:
        heard = _reachable_from(leader_report, voters, off, cuts)
        reachable = len(heard)
    else:  # Only a follower has named the leader, which did not answer itself.
        followers = {id for id, report in by_id.items() if report.leader_id == leader and report.term == term}
        heard = ({leader} | followers) & voters
        reachable = max(needed, len(heard))  # a leader implies a majority, even if not all of it answered
    return QuorumAssessment(Quorum(len(voters), needed, reachable, held=True), leader, term, frozenset(heard))


def _not_cut_from(node: str, voters: set[str], cuts: Cuts) -> set[str]:
    return {voter for voter in voters if frozenset((voter, node)) not in cuts}


def _reachable_from(report: NodeReport, voters: set[str], off: Collection[str], cuts: Cuts) -> set[str]:
    voters_heard = set(report.heard) & _not_cut_from(report.node_id, voters, cuts)
    others_off = set(off) - {report.node_id}
    return voters_heard - others_off


def _find_leader_report(by_id: Mapping[str, NodeReport], off: Collection[str]) -> NodeReport | None:
    """Return the report that identifies the leader: its own, or a follower's if the leader did not answer."""

    def reports_a_leader(report: NodeReport) -> bool:
        if report.holds_quorum:
            return True
        return bool(report.leader_id) and report.leader_id not in by_id and report.leader_id not in off

    candidates = filter(reports_a_leader, by_id.values())
    return max(candidates, key=lambda report: (report.term, report.holds_quorum), default=None)
