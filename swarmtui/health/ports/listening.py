"""Finds where the tasks really listen, for display. A Procfile's line may ignore its `PORT`, and choose another."""

from collections.abc import Iterable, Mapping, Sequence

from swarmtui.objects.addresses import LOOPBACK, join_address, slot_port
from swarmtui.objects.records import Task
from swarmtui.wire.host_calls import HostReport, Listener

WILDCARDS = ("0.0.0.0", "::")

ListenersByTask = Mapping[str, Sequence[Listener]]  # by task ID; it lacks the tasks whose sockets are unknown
UNKNOWN_LISTENERS: ListenersByTask = {}


def listeners_by_task(host: HostReport | None) -> ListenersByTask:
    if host is None or host.task_ports is None:
        return UNKNOWN_LISTENERS
    return {ports.task_id: ports.listeners for ports in host.task_ports if ports.is_known}


def chosen_listeners(tasks: Iterable[Task], listeners: ListenersByTask) -> list[Listener]:
    """Return where those of the tasks listen that ignore the `PORT` of their Procfile line."""
    chosen: list[Listener] = []
    for task in sorted(tasks, key=lambda task: task.slot):
        if is_slot_port_closed(task, listeners):
            targets = {config.target_port or task.status.port for config in task.ports}
            chosen += [listener for listener in listeners[task.id] if listener.port not in targets]
    return list(dict.fromkeys(chosen))


def is_slot_port_closed(task: Task, listeners: ListenersByTask) -> bool:
    """Whether the task is known not to listen on the `PORT` of its Procfile line."""
    port = slot_port(task.spec, task.slot) if task.id in listeners else 0
    return bool(port) and all(listener.port != port for listener in listeners[task.id])


def listening_ports(tasks: Iterable[Task], listeners: ListenersByTask) -> list[int]:
    return sorted({listener.port for task in tasks for listener in listeners.get(task.id, ())})


def address_to_call(listener: Listener) -> str:
    return join_address(LOOPBACK if listener.address in WILDCARDS else listener.address, listener.port)
