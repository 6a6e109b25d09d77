"""Limits a service's steps to what fits into one transaction. The rest is decided again once that is applied."""

from collections.abc import Sequence

from msgspec import Struct, field

from swarmtui.manager.orchestrator.slots import SlotStep
from swarmtui.manager.reconciler import (
    Narration,
)
from swarmtui.manager.sizes import SPARE_OPERATIONS, tasks_per_transaction
from swarmtui.objects.encoding import codec
from swarmtui.objects.operations import OPERATIONS_MAX, Create, Operation, Transaction, Update
from swarmtui.objects.records import Service
from swarmtui.objects.service_size import SERVICE_BYTES_MAX

OPERATIONS_PER_TASK = 2  # to replace a task: shut down the old one and create the new one
SERVICE_OPERATIONS = 2  # the room that is left for the check or the update of the service itself
RESTARTS_MAX = OPERATIONS_MAX - SPARE_OPERATIONS


class PlannedSteps:
    """Collects steps, and tells when planning more would be wasted."""

    def __init__(self) -> None:
        self.steps: list[SlotStep] = []
        self._operation_count = 0

    def add(self, step: SlotStep) -> None:
        if step.operations or step.deadline is not None:
            self.steps.append(step)
            self._operation_count += len(step.operations)

    @property
    def is_full(self) -> bool:
        return self._operation_count >= OPERATIONS_MAX


class Portion(Struct):
    """What goes into one transaction. `more` means that some steps did not fit."""

    restarts: Sequence[Operation]
    operations: list[Operation] = field(default_factory=list)
    narrations: list[Narration] = field(default_factory=list)
    deadlines: list[float] = field(default_factory=list)
    more: bool = False


def fit_into_transaction(service: Service, steps: Sequence[SlotStep], restarts: Sequence[Operation]) -> Portion:
    """Take whole steps, in order, until the transaction is full.

    The `restarts` of dependent services get their room first, because they are decided only when an update begins.
    """
    portion = Portion(restarts[:RESTARTS_MAX])
    only_adds = all(len(step.operations) == 1 for step in steps)
    creates_max = tasks_per_transaction(service.spec.task_template, 1 if only_adds else OPERATIONS_PER_TASK)
    create_count = 0
    for step in steps:
        if step.deadline is not None:
            portion.deadlines.append(step.deadline)
        create_count += sum(isinstance(operation, Create) for operation in step.operations)
        room = OPERATIONS_MAX - SERVICE_OPERATIONS - len(portion.restarts) - len(portion.operations)
        if portion.operations and (len(step.operations) > room or create_count > creates_max):
            portion.more = True
            break
        if len(step.operations) > room:  # happens only when removing a slot with many old tasks
            portion.more = True
        portion.operations += step.operations[:room]
        portion.narrations += step.narrations
    return portion


def has_room_for_services(portion: Portion, changed: Service | None) -> bool:
    """Whether the records of the changed service and of the restarted ones fit beside the steps.

    A record has up to three copies of its spec, so one near the size limit needs a transaction of its own.
    """
    records = list(portion.restarts)
    if changed is not None:
        records.append(Update(changed, version=changed.version))
    operations = (*portion.operations, *records)
    if not records or len(operations) == 1:
        return True
    return len(codec.encode(Transaction(operations=operations))) <= SERVICE_BYTES_MAX
