"""Carries out the plan, and plans again if another client or the leader has changed a record meanwhile."""

from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.agent.task.volumes import make_volumes
from swarmtui.client.changes import change_service
from swarmtui.client.tasks import end_stopped_task
from swarmtui.client.withdrawal import replace_waiting_tasks
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.resources.secrets import remember_files, roll_out_values
from swarmtui.commands.cluster.services.removal import remove_in_order, remove_services
from swarmtui.commands.cluster.waiting.stop_start import release_held_services, stops_in_time, wait_until_stopped
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.local.apply.dropped_mounts import with_dropped_mounts
from swarmtui.commands.local.apply.facts import read_facts, read_snapshot
from swarmtui.commands.local.apply.inputs import ApplyRequest, NewValue, OldTask, Verb
from swarmtui.commands.local.apply.notes import describe_remaining_differences, describe_write
from swarmtui.commands.local.apply.outdated_processes import find_outdated_processes
from swarmtui.commands.local.apply.plan import plan_apply
from swarmtui.commands.local.apply.reassigned_ports import ReassignedPort
from swarmtui.commands.local.apply.records import operation_for
from swarmtui.commands.local.apply.steps import (
    Action,
    ApplyPlan,
    EndTask,
    LeaveOut,
    MarkerFile,
    RemoveOrphans,
    ServiceDecision,
    Step,
    StopForRestart,
    WriteServices,
)
from swarmtui.datadir.markers.left_out import mark_left_out
from swarmtui.objects.dependencies import waits_for_port
from swarmtui.objects.operations import Create, Transaction, Update
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.util.errors import ExpectedError

ATTEMPTS_MAX = 5  # to write one service or value; each conflict means that another writer has succeeded

RecordProject = Callable[[Sequence[ServiceDecision]], Awaitable[None]]


class Rejections(Struct, frozen=True):
    """What was not applied: the names of the rejected services, and a count that includes secrets and configs."""

    services: Collection[str]
    count: int
    held_back: Collection[str] = ()  # those of the services that were rejected because of a taken port
    accepted: Sequence[ServiceSpec] = ()  # the other services, as the file has them


async def apply_project(
    context: Context,
    request: ApplyRequest,
    tables: TableSnapshot | None = None,
    record_project: RecordProject | None = None,
) -> Rejections:
    """Apply the project, and return what was rejected. Raises CommandFailed for a refusal.

    `tables` is the snapshot, if the caller has read it. `record_project` writes the command's markers, once the
    plan is accepted and before the file's services are written.
    """
    tables = tables or await read_snapshot(context, request.file)
    request = replace(request, file=await with_dropped_mounts(context, request, tables.services))
    writer = _Writer(context, request, record_project)
    is_prepared = False
    while True:
        facts = replace(
            await read_facts(context, request, tables),
            refused_writes=dict(writer.refusal_reasons),
            outdated_processes=dict(writer.restart_reasons),
        )
        plan = plan_apply(request, facts, is_prepared=is_prepared, done=writer.finished_names)
        if isinstance(plan, CommandRefusal):
            raise plan.error
        is_complete = await writer.perform(plan.preparation or plan.steps, plan, tables)
        if is_complete and not plan.preparation:
            break
        is_prepared = True
        tables = await read_snapshot(context, request.file)

    rejection_reasons = {
        decision.name: decision.reason for decision in plan.decisions if decision.action is Action.REJECT
    }
    await roll_out_values(context, list(facts.wanted_specs.values()), writer.changed_values, rejection_reasons)
    if any(map(waits_for_port, tables.tasks)) or any(map(_changes_ports, plan.decisions)):
        await replace_waiting_tasks(context.cluster, facts.wanted_specs.keys() - rejection_reasons.keys())
    if plan.releases_holds:
        await release_held_services(context)
    for text in describe_remaining_differences(request, facts, plan.decisions):
        context.out.show(Note(text))
    reasons = writer.refusal_reasons | rejection_reasons
    for text in (*facts.value_errors, *(f"{name}: {reason}" for name, reason in reasons.items())):
        context.out.show(Failure(text))
    held_back = [decision.name for decision in plan.decisions if decision.is_held_back]
    accepted = [decision.file for decision in plan.decisions if decision.action is not Action.REJECT]
    return Rejections(rejection_reasons.keys(), len(facts.value_errors) + len(reasons), held_back, accepted)


def _changes_ports(decision: ServiceDecision) -> bool:
    return decision.stored is not None and decision.stored.spec.endpoint_spec != decision.spec.endpoint_spec


class _PlanAgain(Exception):
    """The facts are outdated: the store has refused a write, or processes must restart."""


class _Writer:
    """Performs the steps of one command's plans, and remembers what must not happen twice."""

    def __init__(self, context: Context, request: ApplyRequest, record_project: RecordProject | None) -> None:
        self._context = context
        self._request = request
        self._record_project = record_project
        self._attempts = Counter[str]()
        self.finished_names: set[str] = set()  # the services and values that were written or rejected
        self.refusal_reasons: dict[str, str] = {}  # by name, why the store has refused some of them for good
        self.changed_values: list[ValueSource] = []
        self.restart_reasons: dict[str, str] = {}  # by the service's name

    async def perform(self, steps: Sequence[Step], plan: ApplyPlan, tables: TableSnapshot) -> bool:
        """Return whether all steps were performed."""
        try:
            for step in steps:
                await self._perform_step(step, plan, tables)
        except _PlanAgain:
            return False
        return True

    async def _perform_step(self, step: Step, plan: ApplyPlan, tables: TableSnapshot) -> None:
        context = self._context
        match step:
            case MarkerFile.PROJECT if self._record_project is not None:
                await self._record_project(plan.decisions)
                self._record_project = None
                await self._find_outdated_processes()
            case MarkerFile.SERVICES:
                self._record_services(plan.decisions)
            case LeaveOut(waits=True):
                await self._stop(step.service)
            case LeaveOut():
                await change_service(context.cluster, step.service, mark_left_out)
            case StopForRestart():
                self.restart_reasons |= step.reasons
                await gather(*(partial(self._stop, service) for service in step.services))
            case EndTask():
                node_names = {node.id: node.name for node in tables.nodes}
                await end_stopped_task(context.cluster, context.cluster, step.task, node_names)
            case RemoveOrphans(waits=True):
                await remove_in_order(context, step.services, tables.services)
            case RemoveOrphans():
                await remove_services(context, step.services)
            case OldTask():
                await stops_in_time(context, step.task.service_id, step.task.spec)
            case NewValue():
                await self._store_value(step)
            case ReassignedPort():
                await change_service(context.cluster, step.owner, step.apply)
                context.out.show(Note(str(step)))
            case WriteServices():
                await self._write_services(step)

    async def _find_outdated_processes(self) -> None:
        """Raise _PlanAgain if there are any. The markers are written by now, so no further one can start."""
        context = self._context
        if self._request.verb is not Verb.UP or not self._request.was_running:
            return
        tables = await fetch(context, "service", "task", consistent=True)
        selected = [service for service in tables.services if service.name in self._request.file.services]
        self.restart_reasons = find_outdated_processes(
            context.cluster, selected, tables.tasks, context.place.environment
        )
        if self.restart_reasons:
            raise _PlanAgain

    async def _stop(self, service: Service) -> None:
        await change_service(self._context.cluster, service, mark_left_out)
        await wait_until_stopped(self._context, service, hint_command="swarmtui ps")

    def _record_services(self, decisions: Iterable[ServiceDecision]) -> None:
        """Create the volumes of the accepted processes, and record which file each secret and config came from."""
        directory = self._context.cluster.directory
        specs = [decision.file for decision in decisions if decision.action is not Action.REJECT]
        processes = [spec.task_template.container_spec for spec in specs if not spec.task_template.is_container]
        make_volumes(directory, processes)
        for spec in specs:
            remember_files(directory, spec, self._request.file.sources)

    async def _store_value(self, value: NewValue) -> None:
        name = f"{value.source.kind} {value.source.name}"
        if not await self._transact([name], [value.operation]):
            return
        if value.replaces_another:
            self.changed_values.append(value.source)
            self._context.out.show(Line(f"updated {name}"))
        elif isinstance(value.operation, Create):
            self._context.out.show(Line(f"created {name}"))

    async def _write_services(self, step: WriteServices) -> None:
        names = [decision.name for decision in step.decisions]
        if not await self._transact(names, map(operation_for, step.decisions), is_optional=step.is_optional):
            return
        for decision in step.decisions:
            for item in describe_write(decision):
                self._context.out.show(item)

    async def _transact(
        self, names: Sequence[str], operations: Iterable[Create | Update], *, is_optional: bool = False
    ) -> bool:
        """Write the named objects in one transaction unless they are finished, and return whether it was written.

        If the store refuses, raises _PlanAgain, unless the transaction `is_optional`.
        """
        if self.finished_names.issuperset(names):
            return False
        try:
            await self._context.cluster.transact(Transaction(tuple(operations)))
        except ExpectedError as error:
            if not error.is_refusal:
                raise
            if is_optional:
                return False
            self._attempts.update(names)
            if self._attempts[names[0]] >= ATTEMPTS_MAX:
                # Give up. The next plan rejects these objects, and gives their dependents no new version.
                self.refusal_reasons |= dict.fromkeys(names, str(error))
                self.finished_names.update(names)
            raise _PlanAgain from None
        self.finished_names.update(names)
        return True
