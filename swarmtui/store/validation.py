"""Validates transactions against the limits before they are proposed.

A transaction that is already in the log is applied regardless of these limits.
"""

import re
from collections.abc import Callable, Collection, Iterator
from itertools import chain
from typing import Any

from swarmtui.objects import secret_references
from swarmtui.objects.encoding import codec
from swarmtui.objects.jobs import check_job
from swarmtui.objects.operations import (
    KEY_BYTES_MAX,
    LEASE_HOLDER_LENGTH_MAX,
    LEASE_TTL_MAX_S,
    LEASE_TTL_MIN_S,
    OPERATIONS_MAX,
    TRANSACTION_BYTES_MAX,
    VALUE_BYTES_MAX,
    Advance,
    Create,
    Operation,
    Put,
    Remove,
    Require,
    Transaction,
    Update,
)
from swarmtui.objects.records import TABLES, Config, KeyValue, Lease, Node, Record, Secret, Service, Task
from swarmtui.objects.sealed_specs import KEY_IS_LOST, changes_lost_program
from swarmtui.objects.service_size import SERVICE_BYTES_MAX, describe_excess_size
from swarmtui.objects.specs import (
    NAME_LENGTH_MAX,
    PORT_MAX,
    REPLICAS_MAX,
    SERVICE_NAME,
    PortConfig,
    RestartPolicy,
    ServiceSpec,
    replicas_of,
)
from swarmtui.objects.states import TaskState
from swarmtui.store.batching import written_objects

ID_LENGTH_MAX = 64
LABELS_MAX = 256
SMALL_CHANGE_BYTES_MAX = 256  # what a scale or a restart may add even to a service that is too large
PROTOCOLS = ("tcp", "udp")

_ID = re.compile(r"[A-Za-z0-9_.:-]+")
_NODE_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_.-]*[A-Za-z0-9])?")

Faults = Iterator[str]
"""The messages that a check yields, one for each problem."""

FindService = Callable[[str], Service | None]
"""Returns the stored service with an ID."""


def check(
    transaction: Transaction, encoded_bytes: int | None = None, find_service: FindService = lambda id: None
) -> str | None:
    """Return why the transaction may not be proposed, or None. Passing `encoded_bytes` avoids encoding it again."""
    count = len(transaction.operations)
    if not 1 <= count <= OPERATIONS_MAX:
        return f"a transaction must have 1 to {OPERATIONS_MAX} operations, not {count}"
    if transaction.session and transaction.serial < 1:
        return f"session requests are numbered from 1, not {transaction.serial}"
    for operation in transaction.operations:
        fault = next(_CHECKS[type(operation)](operation), None)
        if fault is None and isinstance(operation, Update):
            fault = next(_check_lost_program(operation.record, find_service), None)
        if fault is not None:
            return fault
    if encoded_bytes is None:
        try:
            encoded_bytes = len(codec.encode(transaction))
        except codec.MalformedObject as error:
            return str(error)
    if encoded_bytes > TRANSACTION_BYTES_MAX:
        return f"a transaction can be at most {TRANSACTION_BYTES_MAX} bytes, not {encoded_bytes}"
    # `_check_service_size` counts a spec twice, which at most doubles the size. A smaller transaction cannot fail it.
    if 2 * encoded_bytes > SERVICE_BYTES_MAX:
        faults = (_check_service_size(operation, find_service) for operation in transaction.operations)
        return next(chain.from_iterable(faults), None)
    return None


def validate_encoded(encoded: bytes, find_service: FindService) -> tuple[str | None, Collection[tuple[str, str]]]:
    """Validate an encoded transaction. Return the error, if any, and the objects that it may write."""
    try:
        transaction = codec.decode(encoded, Transaction)
    except codec.MalformedObject as error:
        return str(error), ()
    return check(transaction, len(encoded), find_service), written_objects(transaction)


def adds_data(transaction: Transaction, find_service: FindService) -> bool:
    """Whether the transaction stores new user data, as opposed to removing data or keeping the cluster running."""
    for operation in transaction.operations:
        record = operation.record if isinstance(operation, Create | Update) else None
        if isinstance(operation, Put) or isinstance(record, KeyValue | Secret | Config):
            return True
        if isinstance(record, Service) and _grows(record, find_service(record.id)):
            return True
    return False


# -------------------------------------------------------------------------------------------------------- operations


def _check_create(operation: Create) -> Faults:
    return _check_record(operation.record)


def _check_update(operation: Update) -> Faults:
    if operation.version is None and operation.spec_version is None:
        yield f"an update of {operation.record.TABLE} {operation.record.id} must name the version that it replaces"
    yield from _check_record(operation.record)


def _check_lost_program(record: Record, find_service: FindService) -> Faults:
    if not isinstance(record, Service):
        return
    stored = find_service(record.id)
    if stored is not None and changes_lost_program(record.spec, stored):
        advice = "bring the key back, or remove the service and create it again"
        yield f"the program of {record.name} cannot be changed, because it {KEY_IS_LOST}; {advice}"


def _check_service_size(operation: Operation, find_service: FindService) -> Faults:
    """Check that a service leaves room for its next change, which keeps a second copy of the spec for a rollback.

    A service that does not grow passes, so that an oversized one from an earlier release can be stopped and shrunk. A
    rollback passes too, even to an oversized spec, because the leader must be able to roll back if the smaller version
    fails.
    """
    if not isinstance(operation, Create | Update) or not isinstance(operation.record, Service):
        return
    service = operation.record
    if (fault := describe_excess_size(service)) and _grows(service, find_service(service.id)):
        yield fault


def _grows(service: Service, stored: Service | None) -> bool:
    """Whether the service is new or its settings get larger, other than by a rollback."""
    if stored is None:
        return True
    is_larger = _settings_bytes(service) - _settings_bytes(stored) > SMALL_CHANGE_BYTES_MAX
    return is_larger and service.spec != stored.previous_spec


def _settings_bytes(service: Service) -> int:
    """Return the size of the service's specs. The spec counts twice, because the next update keeps it as a copy."""
    return sum(len(codec.encode(spec)) for spec in (service.spec, service.spec, service.file_spec) if spec is not None)


def _check_reference(operation: Remove | Require) -> Faults:
    if operation.table not in TABLES:
        yield f"unknown table {operation.table!r}: expected one of {', '.join(TABLES)}"


def _check_advance(operation: Advance) -> Faults:
    if operation.status is None and operation.desired_state is None:
        yield f"an advance of task {operation.task_id} must name a status or a desired state"
    if operation.node_id is not None and operation.status is None:
        yield f"assigning task {operation.task_id} to a node requires a status"
    if operation.status is not None and operation.status.state is TaskState.REMOVE:
        yield "`remove` is only valid as a desired state"


def _check_put(operation: Put) -> Faults:
    yield from _check_key(operation.key, operation.value)
    if len(operation.lease) > ID_LENGTH_MAX:
        yield f"a lease ID can be at most {ID_LENGTH_MAX} characters, not {len(operation.lease)}"
    if operation.expected is not None and operation.expected < 0:
        yield f"invalid version {operation.expected} for key {operation.key}: expected 0 (absent) or higher"


def _check_key(key: str, value: bytes) -> Faults:
    # A character takes at most 4 bytes in UTF-8, so a short key need not be encoded to be measured.
    if not key:
        yield "a key cannot be empty"
    elif len(key) * 4 > KEY_BYTES_MAX and len(key.encode(errors="replace")) > KEY_BYTES_MAX:
        yield f"a key can be at most {KEY_BYTES_MAX} bytes, not {len(key.encode(errors='replace'))}"
    if len(value) > VALUE_BYTES_MAX:
        yield f"a value can be at most {VALUE_BYTES_MAX} bytes, not {len(value)}"


# ----------------------------------------------------------------------------------------------------------- records


def _check_record(record: Record) -> Faults:
    if isinstance(record, KeyValue):
        yield from _check_key(record.id, record.value)
        return
    if len(record.id) > ID_LENGTH_MAX or not _ID.fullmatch(record.id):
        yield f"an ID must be 1 to {ID_LENGTH_MAX} letters and digits, not {record.id!r}"
    if isinstance(record, Lease):
        yield from _check_lease(record)
    elif isinstance(record, Service):
        yield from _check_service(record.spec)
    elif isinstance(record, Task):
        yield from _check_task(record)
    elif isinstance(record, Node):
        if record.spec.name:
            yield from _check_name("a node's name", record.spec.name, _NODE_NAME, NAME_LENGTH_MAX)
    elif isinstance(record, Secret | Config):
        yield from _check_value(record)


def _check_value(value: Secret | Config) -> Faults:
    yield from _check_name(
        f"a {value.TABLE}'s name", value.name, secret_references.NAME, secret_references.NAME_LENGTH_MAX
    )
    if len(value.labels) > LABELS_MAX:
        yield f"{value.TABLE} {value.name} can have at most {LABELS_MAX} labels, not {len(value.labels)}"
    if isinstance(value, Secret) and value.data and not value.fingerprint:
        yield f"secret {value.name} is not encrypted; store it with cluster.secrets"


def _check_lease(lease: Lease) -> Faults:
    if not LEASE_TTL_MIN_S <= lease.ttl_s <= LEASE_TTL_MAX_S:
        yield f"a lease must last {LEASE_TTL_MIN_S:g} to {LEASE_TTL_MAX_S:g} seconds, not {lease.ttl_s:g}"
    if len(lease.holder) > LEASE_HOLDER_LENGTH_MAX:
        yield f"a lease holder's name can be at most {LEASE_HOLDER_LENGTH_MAX} characters, not {len(lease.holder)}"


def _check_name(subject: str, name: str, pattern: re.Pattern[str], length_max: int) -> Faults:
    if len(name) > length_max:
        yield f"{subject} can be at most {length_max} characters, not {len(name)}"
    elif not pattern.fullmatch(name):
        yield f"{subject} must consist of letters, digits and inner dashes, not {name!r}"


def _check_service(spec: ServiceSpec) -> Faults:
    yield from _check_name("a service's name", spec.name, SERVICE_NAME, NAME_LENGTH_MAX)
    replicas = replicas_of(spec.mode) or 0
    if not 0 <= replicas <= REPLICAS_MAX:
        yield f"service {spec.name} must have 0 to {REPLICAS_MAX} replicas, not {replicas}"
    try:
        check_job(spec)
    except ValueError as error:
        yield f"service {spec.name}: {error}"
    if len(spec.labels) > LABELS_MAX:
        yield f"service {spec.name} can have at most {LABELS_MAX} labels, not {len(spec.labels)}"
    seen: set[tuple[int, str, str]] = set()
    for port in spec.endpoint_spec.ports:
        yield from _check_port(spec.name, port)
        if port.binding in seen:
            yield f"service {spec.name} publishes port {port.published_port} twice"
        seen.add(port.binding)
    yield from _check_restart(spec.name, spec.task_template.restart_policy)
    yield from secret_references.reference_errors(spec.task_template.container_spec)


def _check_port(service: str, port: PortConfig) -> Faults:
    if not 1 <= port.published_port <= PORT_MAX:
        yield f"service {service} can only publish ports 1 to {PORT_MAX}, not {port.published_port}"
    if not 0 <= port.target_port <= PORT_MAX:
        yield f"service {service} can only use target ports 1 to {PORT_MAX} or 0 (auto), not {port.target_port}"
    if port.protocol not in PROTOCOLS:
        yield f"service {service} can only publish {' or '.join(PROTOCOLS)}, not {port.protocol!r}"


def _check_restart(service: str, policy: RestartPolicy) -> Faults:
    for setting, amount in (
        ("restart delay", policy.delay_ns or 0),
        ("restart attempts", policy.max_attempts),
        ("restart window", policy.window_ns),
    ):
        if amount < 0:
            yield f"the {setting} of service {service} cannot be negative: {amount}"


def _check_task(task: Task) -> Faults:
    if task.slot < 0:
        yield f"a task's slot must be 1 or more, or 0 in a global service, not {task.slot}"
    if not task.service_id:
        yield f"task {task.id} belongs to no service"
    if task.status.state is TaskState.REMOVE:
        yield "`remove` is only valid as a desired state"


_CHECKS: dict[type, Callable[[Any], Faults]] = {
    Create: _check_create,
    Update: _check_update,
    Remove: _check_reference,
    Require: _check_reference,
    Advance: _check_advance,
    Put: _check_put,
}
