"""Turns changes to nodes, services, tasks, secrets and configs into events.

Only the leader reports these changes, so that each is reported once. A new leader starts from its own first entry.

A task's agent also reports when the task starts or ends, and needs no leader to do so. Both events are kept, because
events are held only in memory and either node may die. The leader's event says "recorded as" to tell them apart.
"""

from collections.abc import Callable

from swarmtui.node.reporting.events import Events
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.causes import with_brief_exit
from swarmtui.objects.comparing.release_changes import release_changes
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import RecordChange
from swarmtui.objects.records import Config, Node, Record, Secret, Service, Task
from swarmtui.objects.specs import replicas_of, with_forced_update
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import with_brief_message
from swarmtui.store import Change, Resync, Store

REPORTED_BY_AGENTS = frozenset(
    {TaskState.RUNNING, TaskState.COMPLETE, TaskState.SHUTDOWN, TaskState.FAILED, TaskState.REJECTED}
)
"""The task states that the agent also reports."""


async def report_store_changes(store: Store, events: Events, term: int) -> None:
    """Report each change of the store as an event, until cancelled."""
    wakeup = Wakeup()
    watch = store.watch(tables=[cls.TABLE for cls in _DESCRIBERS])
    watch.on_changes = wakeup.set
    try:
        while True:
            changes = watch.take()
            if isinstance(changes, Resync):
                events.emit(EventKind.GAP, "changes arrived too fast to be reported", term=term, index=store.index)
            elif not changes:
                await wakeup.wait()
            else:
                for change in changes:
                    _report_change(store, events, term, change)
    finally:
        watch.close()


def _report_change(store: Store, events: Events, term: int, change: Change) -> None:
    record = change.after or change.before
    if record is None:
        return
    describe = _DESCRIBERS.get(type(record))
    text = describe(store, change.before, change.after) if describe else ""
    if text:
        name = getattr(record, "name", record.id)
        data = RecordChange(name=name, availability=_new_availability(change.before, change.after))
        if isinstance(record, Task):
            data.recorded = record.status.state.name.lower()
        if isinstance(change.before, Service) and isinstance(change.after, Service):
            data.update = _new_update_state(change.before, change.after)
            data.changes = release_changes(change.before, change.after)
        if (brief := _brief_text(text, record)) != text:
            data.brief = brief
        events.emit(EventKind(record.TABLE), text, term=term, index=change.index, object=record.id, data=data)


def _brief_text(text: str, record: Record) -> str:
    """Return the event's text for a narrow column."""
    if isinstance(record, Task):
        return with_brief_exit(text, record.status)
    return with_brief_message(text, record.update_status) if isinstance(record, Service) else text


def _new_availability(before: Record | None, after: Record | None) -> str:
    """Return a node's new availability, or "" for any other change."""
    if isinstance(before, Node) and isinstance(after, Node) and before.spec.availability is not after.spec.availability:
        return after.spec.availability.value
    return ""


def _new_update_state(before: Service, after: Service) -> str:
    """Return the state of the service's update if nothing but its status changed, or else ""."""
    is_same_service = before.stopped is after.stopped and before.spec == after.spec
    if is_same_service and before.update_status != after.update_status and after.update_status is not None:
        return after.update_status.state.value
    return ""


def _describe_node(_store: Store, before: Record | None, after: Record | None) -> str:
    if not isinstance(after, Node):
        return f"node {before.name} removed" if isinstance(before, Node) else ""
    if not isinstance(before, Node):
        return f"node {after.name} created, {after.role}"
    if before.status.state is not after.status.state:
        why = f": {after.status.message}" if after.status.message else ""
        return f"node {after.name} {before.status.state} → {after.status.state}{why}"
    if before.spec.availability is not after.spec.availability:
        return f"node {after.name} availability {before.spec.availability} → {after.spec.availability}"
    return ""


def _describe_replicas(service: Service) -> str:
    replicas = replicas_of(service.mode)
    return "every node" if replicas is None else str(replicas)


def _describe_service(_store: Store, before: Record | None, after: Record | None) -> str:
    if not isinstance(after, Service):
        return f"service {before.name} removed" if isinstance(before, Service) else ""
    if not isinstance(before, Service):
        return f"service {after.name} created, replicas {_describe_replicas(after)}"
    if before.stopped is not after.stopped:
        return f"service {after.name} stopped" if after.stopped else f"service {after.name} started"
    if _describe_replicas(before) != _describe_replicas(after):
        return f"service {after.name} scaled {_describe_replicas(before)} → {_describe_replicas(after)}"
    if before.spec != after.spec:
        return f"service {after.name} restarted" if _is_restart(before, after) else f"service {after.name} updated"
    if after.update_status is not None and _new_update_state(before, after):
        return f"service {after.name} {after.update_status.state}: {after.update_status.message}".rstrip(": ")
    return ""


def _is_restart(before: Service, after: Service) -> bool:
    """Whether a change of the service's spec only replaces its tasks with new ones of the same version."""
    if after.restarted:
        return after.spec.task_template != before.spec.task_template
    return after.spec == with_forced_update(before.spec) and after.image_id == before.image_id


def task_name(store: Store, task: Task) -> str:
    """Return the task's name as `ps` shows it: `web.2`, or `agent.n3` for a global service."""
    node = store.get(Node, task.node_id)
    return task.name_on(node.name if node else "")


def _describe_task(store: Store, before: Record | None, after: Record | None) -> str:
    if not isinstance(after, Task):
        return ""
    previous_state = before.status.state if isinstance(before, Task) else None
    if previous_state is after.status.state:
        if isinstance(before, Task) and after.status.error and before.status.error != after.status.error:
            return f"task {task_name(store, after)} {after.status.state.word.lower()}: {after.status.error}"
        return ""
    node = store.get(Node, after.node_id) if after.node_id else None
    where = f" on {node.name}" if node and after.slot else ""
    why = f": {after.status.error}" if after.status.error else ""
    pid = f" pid {after.status.pid}" if after.status.state is TaskState.RUNNING and after.status.pid else ""
    recorded = "recorded as " if after.status.state in REPORTED_BY_AGENTS else ""
    return f"task {task_name(store, after)} {recorded}{after.status.state.word.lower()}{where}{pid}{why}"


def _describe_value(store: Store, before: Record | None, after: Record | None) -> str:
    if isinstance(after, Secret | Config):
        verb = "created" if after.generation == 1 else "updated"
        return f"{after.TABLE} {after.name} {verb}"
    assert isinstance(before, Secret | Config)
    if store.by_name(type(before), before.name) is not None:
        return ""  # only an older generation of the secret or config was removed
    if before.generation > 1:
        return f"{before.TABLE} {before.name} removed (value {before.generation})"
    return f"{before.TABLE} {before.name} removed"


# Each function gets a record before and after a change, and returns the event's text, or "" if no event is needed.
_DESCRIBERS: dict[type[Record], Callable[[Store, Record | None, Record | None], str]] = {
    Node: _describe_node,
    Service: _describe_service,
    Task: _describe_task,
    Secret: _describe_value,
    Config: _describe_value,
}
