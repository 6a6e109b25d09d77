"""Describes a transaction or a log entry in one line, such as `put color = green` or `task web.2 assigned to n3`.

The text is only for display, so these functions never raise. The store, if given, is used only to turn IDs into names,
so an entry reads the same on every node whether or not it has been applied.
"""

from collections.abc import Sequence

from swarmtui.objects.comparing.spec_changes import changed_settings
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import decode_transactions
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.objects.line_text import TRANSACTIONS_SHOWN, describe_value, printable_line
from swarmtui.objects.lock_keys import as_lock_key
from swarmtui.objects.operations import Advance, Create, Operation, Put, Remove, Require, Transaction, Update
from swarmtui.objects.records import TABLES, Config, KeyValue, Lease, Node, Record, Secret, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import Availability, NodeRole, TaskState, UpdateState
from swarmtui.objects.updates import current_update, lacks_status_for_spec
from swarmtui.store.store import Store

OPERATIONS_SHOWN = 3
ID_SHOWN = 12  # characters, as in Docker's short IDs


def describe_entry(
    data: bytes, store: Store | None = None, without_effect: Sequence[int] = (), *, as_proposed: bool = False
) -> str:
    """Describe the data of a TRANSACTIONS entry, and mark the transactions at the positions `without_effect`.

    `as_proposed` words the conditions as a replay does.
    """
    try:
        _, encoded = decode_transactions(data)
        lines = [describe_encoded(part, store, as_proposed=as_proposed) for part in encoded[:TRANSACTIONS_SHOWN]]
    except Exception as error:
        return printable_line(f"unreadable: {error}")
    marked = [position for position in without_effect if position < len(lines)]
    for position in marked:
        lines[position] = f"(no change) {lines[position]}"
    if len(encoded) > TRANSACTIONS_SHOWN:
        unmarked = len(without_effect) - len(marked)
        note = f" ({unmarked} with no change)" if unmarked else ""
        lines.append(f"and {len(encoded) - TRANSACTIONS_SHOWN} more{note}")
    return printable_line("; ".join(lines)) if lines else "no transactions"


def describe_encoded(encoded: bytes, store: Store | None = None, *, as_proposed: bool = False) -> str:
    try:
        transaction, omitted_count = codec.decode_first_writes(encoded, OPERATIONS_SHOWN)
        return describe(transaction, store, omitted_count, as_proposed=as_proposed)
    except Exception as error:
        return printable_line(f"unreadable: {error}")


def describe(
    transaction: Transaction, store: Store | None = None, omitted_operations: int = 0, *, as_proposed: bool = False
) -> str:
    """Describe a transaction's writes and its conditions on keys. If it writes nothing, describe all its conditions.

    `omitted_operations` is the number of further operations that the caller did not decode.
    """
    writes: list[Operation] = [operation for operation in transaction.operations if not isinstance(operation, Require)]
    shown = writes or list(transaction.operations)
    try:
        if lock_step := _describe_lock_step(transaction.operations, store):
            return printable_line(lock_step)
        phrases = [_describe_operation(operation, store, as_proposed) for operation in shown[:OPERATIONS_SHOWN]]
    except Exception as error:
        return printable_line(f"cannot be described: {error}")
    if len(shown) + omitted_operations > OPERATIONS_SHOWN:
        phrases.append(f"and {len(shown) + omitted_operations - OPERATIONS_SHOWN} more")
    if not phrases:
        return "nothing"
    line = ", ".join(phrases)
    conditions = _describe_key_conditions(transaction) if writes else ""
    if len(writes) > 1 and all(map(_changes_plain_key, writes)):
        return printable_line(f"atomic write{conditions}: {line}")
    return printable_line(f"write{conditions}: {line}" if conditions else line)


def _describe_lock_step(operations: Sequence[Operation], store: Store | None) -> str:
    """Describe one of the writes that make up a lock, or return "". The lock comes early, as captions are cut short."""
    match operations:
        case [Create(Lease()) | Remove(KeyValue.TABLE), Put(expected=0) as put]:
            if key := as_lock_key(put.key, put.value, put.lease):
                return f"{'await' if key.is_waiting else 'take'} lock {key.lock}: {key.client}"
        case [Update(Lease() as lease)] if store is not None:
            if key := store.lock_of_lease(lease.id):
                role = "waiter " if key.is_waiting else ""  # today's holder may still have been waiting then
                return f"lock {key.lock}: renew lease of {role}{key.client}"
        case [Remove(Lease.TABLE) as remove] if store is not None:
            if key := store.lock_of_lease(remove.id):
                if remove.version is not None:  # only the leader names a version
                    return f"lock {key.lock}: expire lease of {key.client}"
                return f"{'stop awaiting' if key.is_waiting else 'release'} lock {key.lock}: {key.client}"
    return ""


def _changes_plain_key(operation: Operation) -> bool:
    if isinstance(operation, Put):
        return not operation.lease
    return isinstance(operation, Remove) and operation.table == KeyValue.TABLE


def _describe_key_conditions(transaction: Transaction) -> str:
    """Describe the conditions on keys that are not written, as in ` (if paid is absent)`, or return ""."""
    conditions = [
        f"{operation.id} is at version {operation.version}" if operation.version else f"{operation.id} is absent"
        for operation in transaction.operations
        if isinstance(operation, Require) and operation.table == KeyValue.TABLE
    ]
    shown = conditions[:OPERATIONS_SHOWN]
    if len(conditions) > len(shown):
        shown.append(f"and {len(conditions) - len(shown)} more")
    return f" (if {', '.join(shown)})" if shown else ""


def key_change(operation: Operation) -> KeyChange | None:
    """Return what the operation does to a key, or None if it writes none."""
    match operation:
        case Put():
            return KeyChange(operation.key, describe_value(operation.value), operation.expected)
        case Remove(KeyValue.TABLE):
            return KeyChange(operation.id, None, operation.version)
        case Create(KeyValue() as record) | Update(KeyValue() as record):
            return KeyChange(record.id, describe_value(record.value))
    return None


def _describe_operation(operation: Operation, store: Store | None, as_proposed: bool) -> str:
    if change := key_change(operation):
        return change.proposed if as_proposed else change.logged
    if isinstance(operation, Advance):
        return _describe_advance(operation, store)
    if isinstance(operation, Create):
        return _describe_create(operation.record, store)
    if isinstance(operation, Update):
        return _describe_update(operation.record if store is None else store.open_record(operation.record), store)
    if isinstance(operation, Remove):
        return f"remove {_display_name_by_id(operation.table, operation.id, store)}"
    assert isinstance(operation, Require)
    return f"require {_display_name_by_id(operation.table, operation.id, store)}"


def _describe_create(record: Record, store: Store | None) -> str:
    if isinstance(record, Service):
        return f"create service {record.name} {_describe_mode(record)}"
    if isinstance(record, Task):
        where = f" on {_node_name(record.node_id, store)}" if record.node_id else ""
        return f"create task {_task_name(record, store)}{where}"
    if isinstance(record, Secret | Config) and record.generation > 1:
        return f"new value of {_title(record)}"
    return f"create {_title(record)}"


def _describe_mode(service: Service) -> str:
    """Describe a job's latest run, a replicated service's number of replicas, or else the service's mode."""
    job = service.job_status
    if job is not None and job.iteration:
        return f"run {job.iteration}" if job.is_running else f"run {job.iteration} finished"
    return f"replicas {service.mode.replicas}" if isinstance(service.mode, ReplicatedMode) else service.mode.WORD


def _describe_progress(service: Service) -> str:
    """Describe the service's update if it is unfinished or finishes with this write."""
    status = service.update_status
    if changes := _new_settings(service):
        return f"update of {', '.join(changes)}, "
    # Skip an update that had already finished before this write; its status stays in the record.
    if status is None or (current_update(service) is None and status.completed_at <= service.updated_at):
        return ""
    return f"{_UPDATE_WORDS[status.state]}, "


def _new_settings(service: Service) -> list[str]:
    """Name the settings of the service's tasks that have changed, unless the leader has begun that update already."""
    if service.previous_spec is None or service.restarted or service.is_job or not lacks_status_for_spec(service):
        return []
    return changed_settings(service.previous_spec.task_template, service.spec.task_template)


_UPDATE_WORDS = {
    UpdateState.UPDATING: "updating",
    UpdateState.PAUSED: "update paused",
    UpdateState.COMPLETED: "update completed",
    UpdateState.ROLLBACK_STARTED: "rolling back",
    UpdateState.ROLLBACK_PAUSED: "rollback paused",
    UpdateState.ROLLBACK_COMPLETED: "rollback completed",
}


def _describe_update(record: Record, store: Store | None) -> str:
    if isinstance(record, Service):
        stopped = "stopped, " if record.stopped else ""
        return f"service {record.name} {stopped}{_describe_progress(record)}{_describe_mode(record)}"
    if isinstance(record, Node):
        return _describe_node(record)
    if isinstance(record, Task):
        return f"task {_task_name(record, store)} {record.status.state.name.lower()}"
    if isinstance(record, Lease):
        return f"renew lease of {record.name}"
    return f"update {_title(record)}"


def _describe_node(node: Node) -> str:
    """Describe the whole record, because an entry does not say which of its fields have changed."""
    role = node.role.value
    if node.spec.role is not node.role:
        role = "to be promoted" if node.spec.role is NodeRole.MANAGER else "to be demoted"
    availability = "" if node.spec.availability is Availability.ACTIVE else f" {node.spec.availability.value}"
    return f"node {node.name} ({role}) {node.status.state.value}{availability}{_colon_suffix(node.status.message)}"


_DESIRED_STATE_VERBS = {
    TaskState.RUNNING: "start",
    TaskState.COMPLETE: "start",
    TaskState.SHUTDOWN: "stop",
    TaskState.REMOVE: "stop and remove",
}


def _describe_advance(operation: Advance, store: Store | None) -> str:
    task = store.get(Task, operation.task_id) if store is not None else None
    name = _task_name(task, store) if task is not None else operation.task_id[:ID_SHOWN]
    lines = []
    status = operation.status
    desired = operation.desired_state
    if status is not None and operation.node_id and status.state is TaskState.ASSIGNED:
        lines.append(f"task {name} assigned to {_node_name(operation.node_id, store)}")
    elif status is not None:
        state = "paused" if status.paused_at else status.state.name.lower()
        lines.append(f"task {name} {state}{_colon_suffix(status.error)}")
    if desired is not None:
        verb = _DESIRED_STATE_VERBS.get(desired)
        lines.append(f"{verb} task {name}" if verb else f"task {name} to be {desired.name.lower()}")
    return ", ".join(lines) or f"task {name}"


def _colon_suffix(text: str) -> str:
    return f": {text}" if text else ""


def _display_name_by_id(table: str, id: str, store: Store | None) -> str:
    cls = TABLES.get(table)
    record = store.get(cls, id) if store is not None and cls is not None else None
    if record is not None:
        return _title(record, store)
    return f"key {id}" if table == KeyValue.TABLE else f"{table} {id[:ID_SHOWN]}"


def _title(record: Record, store: Store | None = None) -> str:
    if isinstance(record, KeyValue):
        return f"key {record.id}"
    name = _task_name(record, store) if isinstance(record, Task) else getattr(record, "name", record.id)
    return f"{record.TABLE} {name}"


def _task_name(task: Task, store: Store | None) -> str:
    """Return the task's display name. An unknown node is shown by its short ID."""
    return task.name_on(_node_name(task.node_id, store))


def _node_name(node_id: str, store: Store | None) -> str:
    node = store.get(Node, node_id) if store is not None else None
    return node.name if node is not None else node_id[:ID_SHOWN]
