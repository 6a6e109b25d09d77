"""Records when the cluster could not write, and which incident stopped the writes.

An outage is first estimated from the moments at which the console saw no quorum. Once its incident or recovery has been
measured, the nodes' own times replace the estimate.
"""

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.happened.incident import SAME_STEP_S, Incident
from swarmtui.console.model.happened.recovery import Recovery
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.health.managers.quorum import QuorumHealth

OUTAGES_MAX = 12


class OutageHistory:
    """The last OUTAGES_MAX outages."""

    def __init__(self, leaderships: Leaderships) -> None:
        self.end_by_start: dict[float, float | None] = {}  # None while the outage lasts
        self.no_quorum_at = 0.0  # when the cluster last lacked a quorum
        self._cause: Incident | None = None  # the incident that stopped writes, until they resume
        self._lacked_majority_at = 0.0  # when an incident last left too few voters for an election
        self._leaderships = leaderships

    def blame(self, incident: Incident | None) -> None:
        """Set the incident that has stopped writes, or None if there is none."""
        self._cause = incident

    def cause_at(self, moment: float) -> Incident | None:
        """Return the incident that stopped writes, or None if they had resumed by `moment` or not yet stopped."""
        if self._cause is None or moment < self._cause.began:
            return None
        spans = self._leaderships.started_since(self._cause.began)
        have_writes_resumed = any(span.wrote_at is not None and span.wrote_at <= moment for span in spans)
        return None if have_writes_resumed else self._cause

    def start_before_repair(self, moment: float) -> float | None:
        """Return when the outage began that a repair at `moment` may end, or None if writes had not stopped."""
        if (cause := self.cause_at(moment)) is not None:
            return cause.began
        # A leader may have committed between two faults, or the host may report the repair just after its effect.
        if moment < self._lacked_majority_at + SAME_STEP_S:
            return max((start for start in self.end_by_start if start <= moment), default=None)
        return None

    def update(self, assessment: ClusterAssessment, open_incident: Incident | None) -> None:
        """End the open outage if there is a quorum again, or begin one if writes have stopped."""
        now = assessment.now
        if assessment.quorum.held:
            self._cause = None
            self.end_by_start = {start: end or now for start, end in self.end_by_start.items()}
            return
        self.no_quorum_at = now
        if open_incident is not None and not open_incident.kept_leader:
            self._cause = open_incident
        if self._cause is not None and assessment.quorum.health is QuorumHealth.NO_QUORUM:
            self._lacked_majority_at = now
        is_outage_open = None in self.end_by_start.values()
        if assessment.quorum.health.stops_writes and not is_outage_open:
            self._begin_outage(assessment)
        while len(self.end_by_start) > OUTAGES_MAX:
            del self.end_by_start[min(self.end_by_start)]

    def _begin_outage(self, assessment: ClusterAssessment) -> None:
        """Date the outage from its incident, unless a leader has committed since then, as between two faults."""
        if (cause := self.cause_at(assessment.now)) is not None:
            self.end_by_start[cause.began] = None
        elif self._cause is not None or assessment.quorum.health is QuorumHealth.NO_QUORUM:
            self.end_by_start[assessment.now] = None

    def correct_from_incident(self, incident: Incident) -> None:
        was_outage = incident.began in self.end_by_start or incident.leader_before in incident.nodes
        if was_outage and incident.writes_after_s is not None:
            self.end_by_start[incident.began] = incident.began + incident.writes_after_s

    def correct_from_recovery(self, recovery: Recovery) -> None:
        if recovery.outage_began is not None and recovery.outage_s is not None:
            self.end_by_start[recovery.outage_began] = recovery.outage_began + recovery.outage_s
