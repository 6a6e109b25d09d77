"""Writes the rows of "What happened" for a node that the leader marks down although no fault's row explains it."""

from typing import NamedTuple

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.happened.banner_history import BannerHistory
from swarmtui.console.model.happened.drain import Drain
from swarmtui.console.model.happened.host_changes import HEARD_LATE_S
from swarmtui.console.model.happened.incident import Incident
from swarmtui.console.model.happened.recovery import Recovery


class MarkedDown(NamedTuple):
    node: str
    reason: str
    time: float


class DownRows:
    """A node that is marked down waits HEARD_LATE_S for a fault to explain it. If none does, it gets a row."""

    def __init__(self, banners: BannerHistory) -> None:
        self._banners = banners
        self._waiting: dict[str, MarkedDown] = {}  # by node
        self._nodes_with_row: set[str] = set()  # until they are ready again

    def record_down(self, node: str, reason: str, moment: float) -> None:
        self._waiting[node] = MarkedDown(node, reason, moment)

    def record_ready(self, node: str, moment: float) -> None:
        """Write a row for a node that is ready again, if there was a row when it was marked down."""
        if node in self._nodes_with_row:
            self._nodes_with_row.remove(node)
            self._banners.write_note(moment, f"{node} is ready again", "good", nodes=(node,))

    def update(self, assessment: ClusterAssessment, current: Incident | Recovery | Drain | None) -> None:
        """Drop each waiting node, write its row, or let it wait. `current` is what was measured last."""
        for down in list(self._waiting.values()):
            if _is_explained(down, assessment, current):
                del self._waiting[down.node]
            elif assessment.now - down.time >= HEARD_LATE_S:
                del self._waiting[down.node]
                self._nodes_with_row.add(down.node)
                self._banners.write_note(down.time, f"{down.node} marked down", "warn", down.reason, nodes=(down.node,))


def _is_explained(down: MarkedDown, assessment: ClusterAssessment, current: Incident | Recovery | Drain | None) -> bool:
    if down.node in assessment.dead_or_paused_nodes or assessment.is_down:
        return True
    if isinstance(current, Incident):
        return current.loses_tasks and down.node in current.nodes
    if isinstance(current, Recovery):
        return down.node in current.nodes and down.time < current.began + HEARD_LATE_S
    return False
