"""Ranks the managers by how likely a call through them is to reach the leader. It does no I/O.

A follower's report cannot show that it reaches the leader. After a cut, the follower still names its leader for up to
two election timeouts, and for ever if only its own messages are dropped. The number of managers that it hears does not
help either: a healthy follower hears only the leader, while one that is cut off from the leader keeps asking for
pre-votes and so hears more. Only two things therefore count as proof: a leader's report that it holds a quorum, and a
read that a follower has had confirmed.
"""

import enum

from msgspec import Struct

from swarmtui.objects.membership import majority
from swarmtui.wire.node_calls import NodeReport

NO_LEADER_YET = "no leader yet, although enough managers respond to elect one; try again"


class Contact(enum.IntEnum):
    """A manager's contact with a leader, from worst to best."""

    SILENT = enum.auto()  # it did not answer
    FOLLOWS_FORMER_LEADER = enum.auto()  # its leader has no quorum and does not hear it, so it will call an election
    IN_MINORITY = enum.auto()  # it, or its leader, hears too few managers
    AWAITS_ELECTION = enum.auto()  # it has no leader, and has not yet asked the others for votes
    ELECTING = enum.auto()  # it has no leader, but hears enough managers to elect one
    FOLLOWS = enum.auto()  # it names a leader, and nothing shows whether it reaches it
    RELAYS = enum.auto()  # the leader has just confirmed a read for it
    LEADS = enum.auto()


def is_electing(report: NodeReport) -> bool:
    """Whether the manager has no leader, but hears enough managers to elect one."""
    return not report.leader_id and len(report.heard) >= majority(len(report.voters))


class ManagerReports(Struct, frozen=True):
    """The reports of one search by the managers' names. `relay` is the manager that had a read confirmed, if any."""

    reports: dict[str, NodeReport]
    relay: str = ""

    def contact(self, manager: str) -> Contact:
        report = self.reports.get(manager)
        if report is None or not report.raft_role:
            return Contact.SILENT
        if report.holds_quorum:
            return Contact.LEADS
        if manager == self.relay:
            return Contact.RELAYS
        if report.leader_id not in ("", report.node_id):
            return self._contact_of_follower(report)
        if is_electing(report):
            return Contact.ELECTING
        if report.raft_role == "follower" and report.timer_left_s is not None:
            return Contact.AWAITS_ELECTION
        return Contact.IN_MINORITY

    def _contact_of_follower(self, follower: NodeReport) -> Contact:
        leader = next((report for report in self.reports.values() if report.node_id == follower.leader_id), None)
        if leader is None or leader.holds_quorum:
            return Contact.FOLLOWS
        if follower.node_id in leader.heard:
            return Contact.IN_MINORITY
        return Contact.FOLLOWS_FORMER_LEADER

    def ranked(self) -> list[str]:
        """Return the managers that answered, best first."""

        def merit(manager: str) -> tuple[Contact, int, int, int]:
            report = self.reports[manager]
            return self.contact(manager), report.term, report.applied, len(report.heard)

        managers = sorted(name for name, report in self.reports.items() if report.raft_role)
        return sorted(managers, key=merit, reverse=True)

    @property
    def best_manager(self) -> str:
        """The name of the manager that is most likely to reach the leader, or "" if none answered."""
        return next(iter(self.ranked()), "")

    @property
    def best_contact(self) -> Contact:
        return self.contact(self.best_manager)

    @property
    def leader(self) -> str:
        """The manager that reported a quorum, or ""."""
        return self.best_manager if self.best_contact is Contact.LEADS else ""

    @property
    def may_have_quorum(self) -> bool:
        """Whether there is a leader, or a majority answered and is not known to be cut off.

        Until it calls an election, a follower hears only its leader, so its own count of managers is too low.
        """
        if self.best_contact >= Contact.RELAYS:
            return True
        possible_voters = [name for name in self.ranked() if self.contact(name) is not Contact.IN_MINORITY]
        return bool(possible_voters) and len(possible_voters) >= majority(len(self.reports[possible_voters[0]].voters))

    @property
    def is_election_due(self) -> bool:
        """Whether no manager can take a write now, but some have yet to notice that they need a new leader."""
        contacts = set(map(self.contact, self.reports))
        return Contact.FOLLOWS_FORMER_LEADER in contacts and max(contacts) < Contact.ELECTING
