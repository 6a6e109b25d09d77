"""Compares two snapshots, and describes the differences as events.

Docker has no events for tasks. Deriving all events from snapshots keeps them consistent with the records, but a state
that came and went between two polls is missed. Each event therefore has `derived` in its data.
"""

from collections.abc import Iterator
from typing import Any

import attrs

from swarmtui.docker_swarm.quorum import SwarmQuorum
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventData, RecordChange, TaskReport
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskState
from swarmtui.util.screen_text import one_line

SwarmRecord = Cluster | Node | Service | Task


class Differences:
    """The differences between two snapshots. `changed` includes new records, and `removed` holds (table, ID) pairs."""

    def __init__(self, before: Snapshot | None, after: Snapshot) -> None:
        self._before = before
        self._after = after
        self._old = old = _by_id(before) if before else {}
        new = _by_id(after)
        changed = []
        for id, record in new.items():
            old_record = old.get(id)
            if old_record is not record and old_record != record:  # most are the same object, which is cheap to test
                changed.append(record)
        self.changed = tuple(changed)
        self.removed = tuple((record.TABLE, id) for id, record in old.items() if id not in new)

    def events(self, serials: Iterator[int]) -> Iterator[Event]:
        """Yield the events, numbered from `serials`. The first snapshot has none."""
        if self._before is None:
            return
        after = self._after
        node_names = {node.id: node.name for node in after.nodes}

        def event(kind: EventKind, id: str, text: str, data: EventData | None = None) -> Event:
            data = data or EventData()
            data.derived = True
            source = after.cluster.name
            return Event(after.time, source, next(serials), kind.value, one_line(text), object=id, data=data.as_dict())

        for id, text in _manager_changes(self._before.quorum, after.quorum):
            yield event(EventKind.NODE, id, text)
        for new in self.changed:
            old: Any = self._old.get(new.id)
            if isinstance(new, Node):
                yield from (event(EventKind.NODE, new.id, text) for text in _node_changes(old, new))
            elif isinstance(new, Service):
                for text in _service_changes(old, new):
                    yield event(EventKind.SERVICE, new.id, text, RecordChange(name=new.name))
            elif isinstance(new, Task):
                text = _task_change(old, new, node_names.get(new.node_id, ""))
                if text:
                    report = TaskReport(state=new.status.state.name.lower(), exit_code=new.status.exit_code)
                    yield event(EventKind.TASK, new.id, text, report)
        for table, id in self.removed:
            if table in (Node.TABLE, Service.TABLE):
                name = self._old[id].name
                yield event(EventKind(table), id, f"{table} {name} removed", RecordChange(name=name))


def _by_id(snapshot: Snapshot) -> dict[str, SwarmRecord]:
    records: tuple[SwarmRecord, ...] = (snapshot.cluster, *snapshot.nodes, *snapshot.services, *snapshot.tasks)
    return {record.id: record for record in records}


def _manager_changes(before: SwarmQuorum, after: SwarmQuorum) -> Iterator[tuple[str, str]]:
    """Yield a node ID and an event's text for each change of reachability or leadership."""
    for new in after.managers:
        old = before.find_manager(new.node_id)
        if old and old.reachability != new.reachability:
            yield new.node_id, f"manager {new.name} is {new.reachability}"
        if new.is_leader and not (old and old.is_leader):
            yield new.node_id, f"{new.name} is the leader"


def _node_changes(old: Node | None, new: Node) -> Iterator[str]:
    if old is None:
        yield f"node {new.name} joined as a {new.spec.role}"
        return
    if old.status.state != new.status.state:
        yield _with_reason(f"node {new.name} is {new.status.state}", new.status.message)
    if old.role != new.role:
        yield f"node {new.name} is now a {new.role}"
    if old.spec.availability != new.spec.availability:
        yield f"node {new.name} set to {new.spec.availability}"
    if old.spec.labels != new.spec.labels:
        yield f"labels of node {new.name} changed"


def _service_changes(old: Service | None, new: Service) -> Iterator[str]:
    if old is None:
        yield f"service {new.name} created"
        return
    if replicas_of(old.mode) != replicas_of(new.mode):
        yield f"service {new.name} scaled from {replicas_of(old.mode)} to {replicas_of(new.mode)}"
    if old.spec_version != new.spec_version or attrs.evolve(old.spec, mode=new.mode) != new.spec:
        yield f"service {new.name} updated"
    # Compare the statuses without their `failure`. We derive it from the tasks, which may be listed in a later poll, so
    # it can appear although the service has not changed.
    old_status = old.update_status and attrs.evolve(old.update_status, failure=None)
    if new.update_status and attrs.evolve(new.update_status, failure=None) != old_status:
        yield f"service {new.name}: {new.update_status.message or new.update_status.state}"


def _task_change(old: Task | None, new: Task, node: str) -> str:
    """Return the text of the task's event, or "" if the change is not worth one."""
    status = new.status
    if old and (old.status.state, old.status.error) == (status.state, status.error):
        return ""
    if old and old.status.state is status.state and status.state.is_terminal:  # only its cause has been added
        return ""
    if status.state < TaskState.RUNNING and not status.error:
        return ""
    place = f" on {node}" if node else ""
    return _with_reason(f"{new.name_on(node)} {status.state.name.lower()}{place}", status.error)


def _with_reason(text: str, reason: str) -> str:
    return f"{text}: {reason}" if reason else text
