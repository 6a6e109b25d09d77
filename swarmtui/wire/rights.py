"""Restricts the data that each role can read and write, in addition to `calls.ALLOWED`.

A task's certificate reaches `kv` alone: its keys, and the leases that keys vanish with. It sees no service, no task, no
node and no secret, and can change none. (Within `kv` all tasks are alike.)

An observer's certificate is for a screen that others see, or a program that draws one: it changes nothing, and reads all
that there is except for passwords, as far as they lie where passwords belong: of environments it is shown the names, of
secrets and configs that they exist. Commands with their arguments, what tasks write, and the values of `kv` it does read.

The data of a secret is in no answer to anybody, though it is encrypted.
"""

from __future__ import annotations

from typing import TypeVar

import attrs

from swarmtui.objects.codec import MalformedObject, decode
from swarmtui.objects.operations import Create, Operation, Put, Remove, Require, Transaction, Update
from swarmtui.objects.records import AnyRecord, Config, KeyValue, Lease, Secret, Service, Task, UpdateStatus
from swarmtui.objects.specs import ServiceSpec, TaskSpec
from swarmtui.objects.transactions import Bundle
from swarmtui.objects.updates import current_update, tasks_digest
from swarmtui.wire.calls import Answer, Call, PeerRole
from swarmtui.wire.node_calls import ListRecords, Propose, Records, RecordsChanged, WatchRecords

A = TypeVar("A", bound=Answer)

_OF_TASKS = frozenset({KeyValue.TABLE, Lease.TABLE})


def objection(role: PeerRole, call: Call) -> str:
    """Why a holder of this role may not make this call, of a kind that it may make; "" if it may."""
    if role is not PeerRole.TASK:
        return ""
    if isinstance(call, ListRecords | WatchRecords):
        tables = [table for table in call.tables if table != KeyValue.TABLE]
        return f"a task can only read kv, not {', '.join(tables)}" if tables else ""
    if isinstance(call, Propose):
        if call.forwarded:
            return "only managers can forward writes"
        return _objection_to_writes(call.bundle)
    return ""


def _objection_to_writes(bundle: Bundle) -> str:
    """What was read is looked into, and nothing else of the call: these bytes are what would be applied."""
    if bundle.puts() is not None:
        return ""
    try:
        return next(filter(None, map(_objection_to_write, bundle.parts())), "")
    except MalformedObject as error:
        return str(error)


def _objection_to_write(encoded: bytes) -> str:
    """Raises MalformedObject."""
    transaction = decode(encoded, Transaction)
    for operation in transaction.operations:
        table = _written(operation)
        if table not in _OF_TASKS:
            return f"a task can only write kv, not {table}"
    return ""


def _written(operation: Operation) -> str:
    match operation:
        case Put():
            return KeyValue.TABLE
        case Create(record) | Update(record):
            return record.TABLE
        case Remove(table) | Require(table):
            return table
        case _:
            return "task"  # an Advance


# ------------------------------------------------------------------------------------------------------------- answers


def shown(role: PeerRole, answer: A) -> A:
    """The answer as a holder of this role gets it."""
    if isinstance(answer, Records | RecordsChanged):
        if role is PeerRole.OBSERVER:
            return attrs.evolve(answer, records=tuple(map(_without_passwords, answer.records)))
        if Secret in map(type, answer.records):
            records = (_without_passwords(one) if isinstance(one, Secret) else one for one in answer.records)
            return attrs.evolve(answer, records=tuple(records))
    return answer


def _without_passwords(record: AnyRecord) -> AnyRecord:
    match record:
        case Task():
            return attrs.evolve(record, spec=_task_spec(record.spec))
        case Service():
            previous, file = record.previous_spec, record.file_spec
            return attrs.evolve(
                record,
                spec=_spec(record.spec),
                update_status=_update_status(record),
                previous_spec=None if previous is None else _spec(previous),
                file_spec=None if file is None else _spec(file),
            )
        case Secret() | Config():
            return attrs.evolve(record, data=b"")
        case _:
            return record


def _update_status(service: Service) -> UpdateStatus | None:
    """An update names its spec by a digest, which must match the spec that is shown."""
    if (update := current_update(service)) is None:
        return service.update_status
    return attrs.evolve(update, tasks=tasks_digest(_spec(service.spec)))


def _spec(spec: ServiceSpec) -> ServiceSpec:
    return attrs.evolve(spec, task_template=_task_spec(spec.task_template))


def _task_spec(spec: TaskSpec) -> TaskSpec:
    container = spec.container_spec
    names = tuple(entry.partition("=")[0] for entry in container.env)
    return attrs.evolve(spec, container_spec=attrs.evolve(container, env=names))
