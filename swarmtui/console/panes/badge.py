"""Chooses the health badge for the cluster and its services."""

from __future__ import annotations

from msgspec.structs import replace

from swarmtui.console.drawing.ink import Span, shorten
from swarmtui.console.model.faults import fault_glyph
from swarmtui.console.model.picture import Connection, Picture
from swarmtui.health.headline import Cause
from swarmtui.health.quorum import QuorumHealth

HEALTH_LOOKS = {
    QuorumHealth.UNKNOWN: ("?", "quiet-fill"),
    QuorumHealth.HEALTHY: ("●", "good-fill"),
    QuorumHealth.MAY_FAIL: ("◐", "warn-fill"),
    QuorumHealth.AT_RISK: ("◔", "warn-fill"),
    QuorumHealth.NO_LEADER: ("△", "warn-fill"),
    QuorumHealth.ELECTING: ("▲", "warn-fill"),
    QuorumHealth.NO_QUORUM: ("✗", "bad-fill"),
}
CAUSE_LOOKS = {
    Cause.DISK: ("✗", "bad-fill"),
    Cause.TROUBLE: ("✗", "bad-fill"),
    Cause.PAUSED_TASK: ("‖", "warn-fill"),
    Cause.MISSING_TASKS: ("◐", "warn-fill"),
}
SERVICE_NAME_MAX = 16  # in characters


def health_badge(picture: Picture, *, any_node_responds: bool = True) -> Span:
    """Return the health badge. If no node responds now, the health is unknown, even in a view of the past."""
    if picture.connection is Connection.DOWN:
        return " ■ STOPPED ", "quiet-fill"
    if picture.swarm and picture.swarm.failure:
        return " ✗ NO LEADER " if picture.swarm.is_leaderless else " ? NO CONNECTION ", "bad-fill"
    if not any_node_responds:
        return f" ? {QuorumHealth.UNKNOWN.value} ", "quiet-fill"
    headline = picture.headline
    if headline.cause is Cause.QUORUM:
        glyph, ink = HEALTH_LOOKS[picture.quorum.health]
        return f" {glyph} {headline.word} ", ink
    glyph, ink = (
        (fault_glyph(picture.faults[0]), "warn-fill") if headline.cause is Cause.FAULT else CAUSE_LOOKS[headline.cause]
    )
    return f" {glyph} {replace(headline, subject=shorten(headline.subject, SERVICE_NAME_MAX))} ", ink
