"""Chooses the health badge for the cluster and its services."""

from msgspec.structs import replace

from swarmtui.console.drawing.ink import Span, shorten
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, ConnectionState
from swarmtui.console.model.services import ServiceRow
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.health.problems import ProblemKind
from swarmtui.objects.faults.fault_kinds import traits_of

HEALTH_LOOKS = {
    QuorumHealth.UNKNOWN: ("?", "quiet-fill"),
    QuorumHealth.HEALTHY: ("●", "good-fill"),
    QuorumHealth.MAY_FAIL: ("◐", "warn-fill"),
    QuorumHealth.AT_RISK: ("◔", "warn-fill"),
    QuorumHealth.NO_LEADER: ("△", "warn-fill"),
    QuorumHealth.ELECTING: ("▲", "warn-fill"),
    QuorumHealth.NO_QUORUM: ("✗", "bad-fill"),
}
PROBLEM_LOOKS = {
    ProblemKind.STOPPING: ("■", "warn-fill"),
    ProblemKind.SPLIT: ("✗", "bad-fill"),
    ProblemKind.NODE: ("◐", "warn-fill"),
    ProblemKind.WRITES_REFUSED: ("✗", "bad-fill"),
    ProblemKind.SERVICE: ("✗", "bad-fill"),
    ProblemKind.PAUSED_TASK: ("‖", "warn-fill"),
    ProblemKind.MISSING_TASKS: ("◐", "warn-fill"),
}
SERVICE_NAME_MAX = 16  # in characters


def updating_service(snapshot: ClusterSnapshot) -> ServiceRow | None:
    """Return the service whose update the badge shows, if nothing else is wrong.

    The headline would count its running tasks, as in `web 8/9`, which reads as the update's progress.
    """
    updating = next((service for service in snapshot.services if service.update), None)
    if updating is None or snapshot.quorum.health is not QuorumHealth.HEALTHY:
        return None
    if any(service.is_below_desired and not service.update for service in snapshot.services):
        return None
    if snapshot.headline.kind in (None, ProblemKind.MISSING_TASKS, ProblemKind.FAULT):
        return updating
    return None


def health_badge(snapshot: ClusterSnapshot, *, any_node_responds: bool = True) -> Span:
    """Return the health badge. If no node responds now, the health is unknown, even in a view of the past."""
    if snapshot.connection is ConnectionState.DOWN:
        return " ■ STOPPED ", "quiet-fill"
    if snapshot.swarm and snapshot.swarm.failure:
        text = " ✗ NO LEADER " if snapshot.swarm.is_leaderless else " ? NO CONNECTION "
        return text, "bad-fill"
    if not any_node_responds:
        return f" ? {QuorumHealth.UNKNOWN.value} ", "quiet-fill"
    service = updating_service(snapshot)
    if service is not None and service.update is not None:
        return f" ◐ {shorten(service.name, SERVICE_NAME_MAX)} {service.update.summary.upper()} ", "warn-fill"
    headline = snapshot.headline
    if headline.kind is None or headline.kind in (ProblemKind.QUORUM, ProblemKind.MANAGERS):
        glyph, ink = HEALTH_LOOKS[snapshot.quorum.health]
        return f" {glyph} {headline.word} ", ink
    if headline.kind is ProblemKind.FAULT:
        glyph, ink = traits_of(snapshot.faults[0].kind).glyph, "warn-fill"
    else:
        glyph, ink = PROBLEM_LOOKS[headline.kind]
    shortened = replace(headline, subject=shorten(headline.subject, SERVICE_NAME_MAX))
    return f" {glyph} {shortened} ", ink
