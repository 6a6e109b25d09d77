"""Answers `docker events`. As in Docker, a swarm event is a change to a node, service, secret or config.

Past changes are not stored, so the history holds only the creation and the latest update of each existing object.
"""

import math
from collections.abc import Iterator, Mapping

import attrs
import msgspec
import trio

from swarmtui.commands.cluster.query.filters import Match, apply_filters, label_matches
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json, Send, StreamedResponse
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Config, Node, Secret, Service
from swarmtui.objects.specs import replicas_of
from swarmtui.wire.node_calls import RecordsChanged

Watched = Node | Service | Secret | Config
TABLES = ("node", "service", "secret", "config")
OTHER_TYPES = ("container", "daemon", "image", "network", "plugin", "volume")


@attrs.frozen
class ObjectEvent:
    kind: str
    id: str
    name: str
    action: str
    time: float
    attributes: Mapping[str, str]


def _object_filter(kind: str) -> Match[ObjectEvent]:
    return lambda change, word: change.kind == kind and (change.id.startswith(word) or change.name.startswith(word))


FILTERS: Mapping[str, Match[ObjectEvent]] = {
    "type": lambda change, kind: change.kind == kind,
    "event": lambda change, action: change.action == action,
    "scope": lambda change, scope: scope == "swarm",
    "label": lambda change, label: label_matches(change.attributes, label),
    **{kind: _object_filter(kind) for kind in (*TABLES, *OTHER_TYPES)},
}


async def stream_events(context: Context, request: HttpRequest) -> StreamedResponse:
    since = request.get_time("since")
    until = request.get_time("until")
    filters = request.filters()
    if since is not None:
        start_time = since
    elif until is None:
        start_time = context.wall()
    else:
        start_time = 0.0
    end_time = math.inf if until is None else until
    if start_time > end_time:
        raise ApiError("since cannot be after until")
    apply_filters([], filters, FILTERS)  # rejects an invalid filter before the stream begins

    async def write(send: Send) -> None:
        tracker = ChangeTracker()
        with trio.CancelScope() as watching:
            async for step in context.cluster.watch_records(*TABLES):
                watching.deadline = math.inf  # do not time out in the middle of sending
                for change in apply_filters(tracker.changes(step, context.wall()), filters, FILTERS):
                    if start_time <= change.time <= end_time:
                        await send(msgspec.json.encode(_event_json(change)) + b"\n")
                if not step.more:
                    await send(b"")  # the headers tell the client that the watch has begun
                    watching.deadline = trio.current_time() + end_time - context.wall()

    return StreamedResponse("application/json", write)


class ChangeTracker:
    """Converts watch responses into changes. After switching to another manager, a watch resends all objects."""

    def __init__(self) -> None:
        self._reported: dict[str, Watched] = {}  # the objects as of the last events that were returned, by ID
        self._current: dict[str, Watched] = {}  # the objects according to the responses so far, by ID
        self._index = 0  # the log index of `_reported`

    def changes(self, update: RecordsChanged, now: float) -> list[ObjectEvent]:
        """Take in a response, and return the events since the last complete update. A removal gets the time `now`."""
        if update.reset:
            self._current = {}
        self._current |= {record.id: record for record in update.records if isinstance(record, Watched)}
        for _, id in update.removed:
            self._current.pop(id, None)
        if update.more or update.index < self._index:  # after a switch, the new manager may have older state
            return []
        old_records = self._reported
        self._reported = dict(self._current)
        self._index = update.index
        events: list[ObjectEvent] = []
        for id, record in self._current.items():
            events += _diff_record(old_records.get(id), record)
        events += [_make_change(record, "remove", now) for id, record in old_records.items() if id not in self._current]
        return sorted(events, key=lambda change: change.time)


def _diff_record(old_record: Watched | None, record: Watched) -> Iterator[ObjectEvent]:
    if old_record is None:
        yield _make_change(record, "create", record.created_at)
        if record.updated_at != record.created_at:
            yield _make_change(record, "update", record.updated_at)
    elif old_record.version != record.version:
        old = _event_attributes(old_record)
        new = _event_attributes(record)
        changed = {}
        for key in new:
            if old[key] == new[key]:
                continue
            if old[key] is not None:
                changed[f"{key}.old"] = str(old[key])
            if new[key] is not None:
                changed[f"{key}.new"] = str(new[key])
        yield _make_change(record, "update", record.updated_at, changed)


def _event_attributes(record: Watched) -> Mapping[str, object]:
    """Return the values whose changes an update event reports, as in `replicas.old` and `replicas.new`."""
    if isinstance(record, Node):
        return {"availability": record.spec.availability, "desiredrole": record.spec.role, "state": record.status.state}
    if isinstance(record, Service):
        return {
            "image": record.spec.task_template.container_spec.image,
            "replicas": replicas_of(record.mode),
            "updatestate": record.update_status and record.update_status.state,
        }
    return {}


def _make_change(
    record: Watched, action: str, time: float, attributes: Mapping[str, str] = frozendict()
) -> ObjectEvent:
    return ObjectEvent(record.TABLE, record.id, record.name, action, time, {"name": record.name, **attributes})


def _event_json(change: ObjectEvent) -> Json:
    return {
        "Type": change.kind,
        "Action": change.action,
        "Actor": {"ID": change.id, "Attributes": change.attributes},
        "scope": "swarm",
        "time": int(change.time),
        "timeNano": int(change.time * SECOND_NS),
    }
