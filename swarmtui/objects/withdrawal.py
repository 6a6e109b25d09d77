"""Ends tasks that have not started, so that the leader replaces them."""

from collections.abc import Sequence
from itertools import batched

from swarmtui.objects.operations import OPERATIONS_MAX, Advance, Transaction
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskCause, TaskState


def transactions_to_withdraw(tasks: Sequence[Task], wall: float) -> list[Transaction]:
    """Return the writes that end the tasks at the Unix time `wall`.

    They write the status that a stopping node would report, and leave the desired state alone. Such a task is replaced
    under any restart policy, and does not count as an attempt.
    """
    status = TaskStatus(TaskState.SHUTDOWN, wall, "shutdown", cause=TaskCause.WITHDRAWN.value)
    operations = (Advance(task.id, status=status) for task in tasks)
    return [Transaction(batch) for batch in batched(operations, OPERATIONS_MAX, strict=False)]
