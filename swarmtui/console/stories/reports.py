"""Collects what a replay is made from."""

import attrs

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.objects.events import Event
from swarmtui.steps.history import StepHistory


@attrs.frozen
class Reports:
    """What the nodes had reported by the time of the snapshot. That includes the `steps` up to `position`."""

    snapshot: ClusterSnapshot
    events: list[Event] = attrs.field(converter=in_causal_order)
    steps: StepHistory = attrs.field(factory=StepHistory)
    position: int = -1
