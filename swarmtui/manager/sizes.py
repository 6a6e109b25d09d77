"""Estimates an operation's size, to stay under the transaction limit without encoding it twice."""

from swarmtui.objects.operations import OPERATIONS_MAX, TRANSACTION_BYTES_MAX, Advance, Create, Operation, Update
from swarmtui.objects.programs import texts_of
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import TaskSpec

OPERATION_BYTES = 400
"""An operation's size without its variable-length strings."""

SPARE_OPERATIONS = 10
"""The room that a transaction full of new tasks leaves for other operations, such as the check of their service."""

ESTIMATED_BYTES_MAX = TRANSACTION_BYTES_MAX // 2
"""Half the transaction size limit, because an estimate may be too low by a factor of two."""


def estimate_bytes(operation: Operation) -> int:
    """Estimate the operation's encoded size in bytes. The estimate is an upper bound for ASCII text."""
    match operation:
        case Create(Task() as task):
            return OPERATION_BYTES + _estimate_spec_bytes(task.spec)
        case Create(Node() as node) | Update(Node() as node):
            return OPERATION_BYTES + sum(len(key) + len(value) for key, value in node.spec.labels.items()) * 2
        case Advance(status=status) if status is not None:
            return OPERATION_BYTES + len(status.error) * 2 + len(status.message) * 2
        case _:
            return OPERATION_BYTES


def tasks_per_transaction(spec: TaskSpec, operations_each: int) -> int:
    """Return how many tasks of this spec one transaction can create, if each takes `operations_each` operations."""
    by_size = ESTIMATED_BYTES_MAX // (OPERATION_BYTES * operations_each + _estimate_spec_bytes(spec))
    by_count = (OPERATIONS_MAX - SPARE_OPERATIONS) // operations_each
    return max(1, min(by_count, by_size))


def _estimate_spec_bytes(spec: TaskSpec) -> int:
    container = spec.container_spec
    labels = sum(len(key) + len(value) for key, value in container.labels.items())
    texts = (*texts_of(container), *spec.placement.constraints, *spec.placement.preferences)
    return OPERATION_BYTES + 2 * labels + sum(len(text.encode(errors="replace")) + 4 for text in texts)
