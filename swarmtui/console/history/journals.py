"""Converts node and host journals into observations, for the time before the console opened."""

import heapq
from collections.abc import Iterable, Iterator, Mapping
from operator import itemgetter

from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.observations import (
    ConnectionsSeen,
    EventSeen,
    HostSeen,
    LogSeen,
    MarkSeen,
    NodeLinked,
    NodesSeen,
    RecordsSeen,
)
from swarmtui.objects.events import KEPT_S, Event
from swarmtui.objects.manifest import Manifest
from swarmtui.wire.host_calls import RECORDS_NOT_KEPT, ConnectionCounts, HostReport
from swarmtui.wire.node_calls import LogLines, Mark, NodeReport, RecordsChanged

Journal = Iterable[tuple[float, object]]
READ_AT_ONCE = 200  # observations per step; keys are handled between steps


def prepend_journals(
    timeline: Timeline, manifest: Manifest, journals: Mapping[str, Journal], now: float
) -> Iterator[None]:
    """Prepend the journals' contents to the timeline, yielding between batches. The key "" is the host's journal."""
    earlier = Timeline(manifest)
    earlier.is_complete = True  # keep the cluster's start-up, so that its first election is shown
    earlier.set_rewound(True)
    sources = (_observations(node, journal) for node, journal in journals.items())
    latest = 0.0
    for number, (moment, observation) in enumerate(heapq.merge(*sources, key=itemgetter(0))):
        if moment >= timeline.begins:
            break
        latest = max(latest, moment)
        earlier.add(observation, latest)
        if number % READ_AT_ONCE == 0:
            earlier.drop_old_chunks()
            yield
    if latest:
        # A journal that reaches back further than KEPT_S may have lost its oldest items, so begin at its first one.
        first_moments = (next(iter(journal), (now, None))[0] for journal in journals.values())
        earlier.begins = max(
            earlier.begins, now - 2 * KEPT_S, *(first for first in first_moments if first < now - KEPT_S)
        )
        timeline.prepend(earlier)


def _observations(node: str, journal: Journal) -> Iterator[TimedObservation]:
    records_valid_after = 0.0
    if not node:  # the host's journal notes when it has stopped keeping the records
        records_valid_after = max((moment for moment, item in journal if item == RECORDS_NOT_KEPT), default=0.0)
    has_records = False  # changes are skipped until the first full set of records
    for moment, item in journal:
        match item:
            case Event():
                yield moment, EventSeen(item)
            case Mark():
                yield moment, MarkSeen(node, item)
            case NodeReport():
                yield moment, NodeLinked(node, item)
            case LogLines():
                yield moment, LogSeen(node, item)
            case HostReport():
                # Yield the report twice: the timeline backdates the first to the fault; the second marks nodes as dead.
                yield moment, HostSeen(item)
                yield moment, HostSeen(item)
            case ConnectionCounts():
                yield moment, ConnectionsSeen(item)
            case Manifest():
                yield moment, NodesSeen(item.nodes)
            case RecordsChanged() if moment > records_valid_after and (has_records or item.reset):
                has_records = True
                yield moment, RecordsSeen(node, item)
