"""Collects what a story is made from."""

from collections.abc import Callable, Sequence

import attrs

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.observations import MarkSeen
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.objects.events import Event


@attrs.frozen
class Reports:
    """What the nodes had reported by the time of the snapshot. `marks_since` is that method of a `Timeline`."""

    snapshot: ClusterSnapshot
    log: LogCache
    events: list[Event] = attrs.field(converter=in_causal_order)
    marks_since: Callable[[int, int], Sequence[MarkSeen]] = lambda term, index: ()

    def leader_of(self, term: int) -> str:
        return next((name for name, led_term, _ in self.snapshot.leaders if led_term == term), "")
