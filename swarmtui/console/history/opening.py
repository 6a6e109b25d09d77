"""Builds the observations that start a recording. They reproduce the console's state at that time."""

from collections.abc import Iterator, Mapping
from operator import itemgetter

import attrs

from swarmtui.console.history.reorder_buffer import TimedObservation
from swarmtui.console.model import observations
from swarmtui.console.model.fold import Model
from swarmtui.console.model.happened.incident import SHOWN_FOR_S
from swarmtui.console.model.node_knowledge import SILENT_AFTER_S, LinkState
from swarmtui.objects.records import AnyRecord, Cluster, Node, Service, Task
from swarmtui.wire.node_calls import LogLines, Mark, NodeReport, RecordsChanged

OPENING_ROWS = 200  # how many earlier events, and earlier entries of each log, are included
UNSETTLED_BANNER_S = 1.0  # how long a replay shows a banner whose numbers were not final yet
MARK_FIELDS = attrs.fields_dict(Mark).keys() & attrs.fields_dict(NodeReport).keys()

Latest = Mapping[tuple[type, str], TimedObservation]
"""The newest observation by (class, node name). HostSeen and NodesSeen are stored under the name ""."""


def opening_observations(model: Model, latest: Latest, now: float) -> Iterator[TimedObservation]:
    long_ago = now - SILENT_AFTER_S - 1
    for moment, observation in sorted(_node_and_host_observations(model, latest), key=itemgetter(0)):
        yield min(max(moment, long_ago), now), observation
    if model.swarm is not None:
        yield now, model.swarm
    for event in list(model.events.events)[-OPENING_ROWS:]:
        yield now, observations.EventSeen(event)
    for node, log in model.log.nodes.items():
        indexes = sorted(log.lines)[-OPENING_ROWS:]
        lines = tuple(map(log.reported_line, indexes))
        yield now, observations.LogSeen(node, LogLines(lines, log.first, log.last, log.commit))
    if (locks := model.locks(now)).rows:
        yield now, locks
    yield from ((now, observation) for observation in model.used_keys.as_observations())
    records_of = model.records.records_of
    records: tuple[AnyRecord, ...] = (*records_of(Cluster), *records_of(Node), *records_of(Service), *records_of(Task))
    if records:
        yield now, observations.RecordsSeen("", RecordsChanged(model.records.index, True, records))
        yield now, observations.UsageSeen(tuple(model.usage.values()))
        yield from ((now, observations.ConnectionsSeen(counts)) for counts in model.connections.reports.values())
        yield now, _history_so_far(model, now)


def _node_and_host_observations(model: Model, latest: Latest) -> Iterator[TimedObservation]:
    for moment, observation in latest.values():
        if isinstance(observation, observations.NodesSeen):
            yield 0.0, observation
        elif not isinstance(observation, observations.NodeLinked):
            yield moment, observation
        else:
            node = model.nodes.get(observation.node)
            if node is not None and node.mark is not None:
                # The report dates from when the console connected, so update it from the node's latest status.
                latest_fields = {field: getattr(node.mark, field) for field in MARK_FIELDS}
                report = attrs.evolve(observation.report, leader_since=node.leader_since, **latest_fields)
                yield node.mark_at, observations.NodeLinked(node.name, report)
    for node in model.nodes.values():
        if node.link in (LinkState.LOST, LinkState.REFUSED):
            yield node.link_since, observations.NodeLost(node.name, node.link_reason, node.link is LinkState.REFUSED)


def _history_so_far(model: Model, now: float) -> observations.OpeningSeen:
    snapshot = model.snapshot(now)
    recorded = None
    if (banner := snapshot.banner) is not None:
        until = banner.since + SHOWN_FOR_S if banner.settled else now + UNSETTLED_BANNER_S
        recorded = observations.RecordedBanner(
            banner.parts, banner.settled, banner.ink, banner.since, banner.why, now, until
        )
    nodes = tuple(node.history() for node in model.nodes.values())
    return observations.OpeningSeen(nodes, {task.id: task.path for task in snapshot.tasks}, recorded)
