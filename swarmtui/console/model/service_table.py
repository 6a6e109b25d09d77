"""Builds all service and task rows, with the same counts and problems that `status` reports."""

import math
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from itertools import chain

import attrs
from msgspec.structs import replace

from swarmtui.console.model.record_cache import RecordCache
from swarmtui.console.model.services import Outages, ServiceRow, ServiceState, TaskRow, service_row, task_rows
from swarmtui.console.model.slot_failures import slot_failures
from swarmtui.health.faults import ActiveFault, list_faults
from swarmtui.health.notes import HealthNote, find_notes
from swarmtui.health.ports.listening import UNKNOWN_LISTENERS, ListenersByTask
from swarmtui.health.problems import Replicas
from swarmtui.health.swarm_advice import way_back
from swarmtui.health.swarm_rollback import judge_rollback
from swarmtui.health.troubles import Trouble, TroubleKind, missing_cause
from swarmtui.health.update_progress import task_generations, update_progress
from swarmtui.health.verdict import ServiceVerdict, find_swarm_notes, find_troubles, judge_service
from swarmtui.objects.causes import brief_error, runs_step
from swarmtui.objects.counting import completed_slot_count, count_replicas, down_nodes
from swarmtui.objects.dependencies import make_lookup, names_to_complete, why_not_running
from swarmtui.objects.health import is_paused
from swarmtui.objects.jobs import JobRun, describe_job, run_progress
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.reported_ends import ReportedEnds
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import end_advice, find_crash_loop
from swarmtui.objects.specs import GlobalMode
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.objects.updates import with_brief_message
from swarmtui.wire.host_calls import FaultReport, HostReport


@attrs.frozen
class NodeContext:
    """The state of nodes and ports that every service's rows depend on. `names` maps node IDs to names."""

    nodes: tuple[Node, ...]
    names: Mapping[str, str]
    outages: Outages
    is_swarm: bool
    listeners: ListenersByTask = UNKNOWN_LISTENERS


@attrs.frozen(slots=False)
class _ServiceEntry:
    """The rows of one service and its tasks. `service` is None once removed. `paths` and `waits` are by task ID."""

    service: Service | None
    ink: int
    tasks: Sequence[Task]
    paths: Mapping[str, str]
    waits: Mapping[str, str]
    migration_names: Collection[str]
    context: NodeContext = attrs.field(eq=False)

    @cached_property
    def task_rows(self) -> tuple[TaskRow, ...]:
        inks = {self.service.id: self.ink} if self.service else {}
        generations = task_generations(self.verdict) if self.service else {}
        failures = slot_failures(self.verdict.slots) if self.service else {}
        return task_rows(
            self.tasks,
            inks,
            self.context.names,
            self.context.outages,
            self.paths,
            self.waits,
            generations,
            failures,
            self.context.listeners,
        )

    @cached_property
    def paused_tasks(self) -> tuple[Task, ...]:
        return tuple(filter(is_paused, self.tasks))

    @cached_property
    def verdict(self) -> ServiceVerdict:
        assert self.service is not None
        return judge_service(self.service, self.tasks, self.context.nodes)

    @cached_property
    def _slots_with_failures(self) -> list[SlotAccount]:
        return [slot for slot in self.verdict.slots if slot.streak is not None]

    @cached_property
    def _base_row(self) -> ServiceRow:
        """The service's row, before any trouble or crash loop is added to it."""
        service = self.verdict.service
        tasks = self.verdict.tasks
        nodes = self.context.nodes
        outages = self.context.outages
        halted = {node.id for node in nodes if node.name in outages.died or node.name in outages.paused}
        running, wanted = count_replicas(service, tasks, down_nodes(nodes), halted)
        if isinstance(service.mode, GlobalMode):  # Docker's count leaves out a task that awaits its replacement
            wanted += sum(task.awaits_leader and task.failure is not None for task in self.task_rows)
        completed = 0 if service.is_job else completed_slot_count(service, tasks)
        replicas = Replicas(service.name, running, wanted, completed, service.is_job)
        working = (task for task in self.task_rows if task.is_running and not task.is_unproven)
        update = update_progress(self.verdict, (task.generation for task in working), wanted)
        row = service_row(service, replicas, list(self.task_rows), self.ink, update)
        if row.state is ServiceState.UPDATING:
            row = _add_failing_check_to_row(row, tasks)
        row = _add_step_to_row(row, [task for task in tasks if task.node_id not in halted])
        if self.context.is_swarm:
            row = attrs.evolve(row, address="")  # a swarm's ports are not on this machine
            if update is not None and update.state.is_paused:
                rollback = judge_rollback(service, tasks, nodes)
                row = attrs.evolve(row, instead_of_rollback="" if rollback.is_advised else way_back(service, rollback))
        if is_one_off(service):
            return _one_off_row(row, tasks)
        return job_row(row, service, run_progress(service, tasks)) if service.is_job else row

    @cached_property
    def _row_without_crash_loop(self) -> ServiceRow:
        return self._diagnosed_row(None, math.inf)

    def _diagnosed_row(self, host: HostReport | None, now: float) -> ServiceRow:
        troubles = find_troubles(
            [self.verdict], host, now, migration_names=self.migration_names, is_swarm=self.context.is_swarm
        )
        worst = next(iter(troubles), None)
        return _add_trouble_to_row(self._base_row, self.verdict, worst, now)

    def row(self, host: HostReport | None, now: float) -> ServiceRow:
        if self.context.outages.is_down:
            return attrs.evolve(self._base_row, state=ServiceState.STOPPED, text="stopped with swarmtui down")
        # The cached row ignores the host and the time. So it does not suit a service about which the host may report a
        # problem, one in a crash loop, which expires, or one whose update may stall.
        needs_host = host is not None and bool(self._base_row.ports or host.silent_ports or host.frozen_task_ids)
        may_stall = self.context.is_swarm and self._base_row.update is not None
        if needs_host or may_stall or find_crash_loop(self._slots_with_failures, now):
            return self._diagnosed_row(host, now)
        return self._row_without_crash_loop


class ServiceRows:
    """The service and task rows for one state of the records. Unchanged rows are reused from `earlier`."""

    def __init__(
        self,
        records: RecordCache,
        reported_ends: ReportedEnds,
        inks: Mapping[str, int],
        paths: Mapping[str, str],
        context: NodeContext,
        changed_at: float,
        earlier: ServiceRows | None,
    ) -> None:
        self.context = context
        services = {service.name: service for service in records.records_of(Service)}
        lookup = make_lookup(services.values(), records.records_of(Task), context.nodes, changed_at)
        tasks: dict[str, list[Task]] = defaultdict(list)
        for task in records.records_of(Task):
            tasks[task.service_name].append(reported_ends.with_end(task))
        migration_names = names_to_complete(services.values())
        self._entries: dict[str, _ServiceEntry] = {}
        reusable = earlier._entries if earlier is not None and earlier.context == context else {}
        for name in sorted({*services, *tasks}):
            service = services.get(name)
            service_tasks = tasks[name]
            reasons = {task.id: why_not_running(task, lookup) for task in service_tasks}
            waits = {task_id: reason for task_id, reason in reasons.items() if reason}
            task_paths = {task.id: paths[task.id] for task in service_tasks if task.id in paths}
            ink = inks[service.id] if service else 0
            entry = _ServiceEntry(service, ink, service_tasks, task_paths, waits, migration_names, context)
            self._entries[name] = reusable[name] if reusable.get(name) == entry else entry
        self.tasks_by_service = {name: entry.task_rows for name, entry in self._entries.items()}
        self.tasks = tuple(chain.from_iterable(self.tasks_by_service.values()))

    @cached_property
    def tasks_by_node(self) -> Mapping[str, tuple[TaskRow, ...]]:
        """The tasks of each node: those that may still be running, and those that have ended without a successor."""
        by_node = defaultdict(list)
        for task in self.tasks:
            if not task.past or task.is_stopping or task.is_lost or task.awaits_leader or task.failure is not None:
                by_node[task.node].append(task)
        return {node: tuple(tasks) for node, tasks in by_node.items()}

    @cached_property
    def _paused_tasks(self) -> tuple[Task, ...]:
        return tuple(task for entry in self._entries.values() for task in entry.paused_tasks)

    def active_faults(self, reports: Sequence[FaultReport]) -> tuple[ActiveFault, ...]:
        """Return the host's faults and the paused tasks, newest first."""
        names = self.context.names
        died = self.context.outages.died
        dead = {task.node_id for task in self._paused_tasks if names.get(task.node_id) in died}
        faults = list_faults(reports, self._paused_tasks, names, dead)
        return tuple(sorted(faults, key=lambda fault: (fault.since, fault.id), reverse=True))

    def rows(self, host: HostReport | None, now: float) -> tuple[ServiceRow, ...]:
        """Return the service rows. Every frame calls this, because a crash loop can expire with time alone."""
        return tuple(entry.row(host, now) for entry in self._entries.values() if entry.service is not None)

    def notes(self, host: HostReport | None, now: float) -> tuple[HealthNote, ...]:
        if not self.context.is_swarm:
            return find_notes(host, now)
        verdicts = (entry.verdict for entry in self._entries.values() if entry.service is not None)
        return tuple(replace(note, text=as_console_advice(note.text)) for note in find_swarm_notes(verdicts, now))


def as_console_advice(text: str) -> str:
    """Advise the console's command line. In a shell, the command would act on a local cluster instead of the swarm."""
    return text.replace("use: swarmtui ", "type :")


def _with_brief_errors(text: str, service: Service, tasks: Sequence[Task]) -> str:
    """Replace the update's message and the tasks' errors that `text` quotes with their brief forms."""
    text = with_brief_message(text, service.update_status)
    for status in {task.status.error: task.status for task in tasks if task.status.error}.values():
        text = text.replace(status.error, brief_error(status))
    return text


def _add_failing_check_to_row(row: ServiceRow, tasks: Sequence[Task]) -> ServiceRow:
    """Return the row of an update, with the reason if it waits for a task whose health check fails."""
    if row.update is None or row.update.cause:
        return row
    for task in tasks:
        is_awaited = task.desired_state is TaskState.RUNNING and task.status.cause == TaskCause.AWAITS_HEALTH
        if is_awaited and (failure := task.status.detail):
            return attrs.evolve(row, text=f"{row.update.summary}: failing health check: {failure}")
    return row


def _add_step_to_row(row: ServiceRow, tasks: Sequence[Task]) -> ServiceRow:
    """Return the row with the running `pre_start` step as its text, because all new tasks wait for that."""
    for task in tasks:
        if task.desired_state is TaskState.RUNNING and runs_step(task.status):
            return attrs.evolve(row, text=task.status.message, step=task.status.detail)
    return row


def _one_off_row(row: ServiceRow, tasks: Sequence[Task]) -> ServiceRow:
    """Like a job, a one-off command never lacks a task. Its note has its result."""
    row = attrs.evolve(row, is_job=True)
    if row.running or not any(task.desired_state > TaskState.RUNNING for task in tasks):
        return row
    return attrs.evolve(row, state=ServiceState.COMPLETE if row.completed else ServiceState.EMPTY, text="")


def _add_trouble_to_row(row: ServiceRow, verdict: ServiceVerdict, trouble: Trouble | None, now: float) -> ServiceRow:
    """Return the row with the state and text of its `trouble`, or of a crash loop that does not count as one."""
    service = verdict.service
    tasks = verdict.tasks
    if trouble is not None and trouble.kind is TroubleKind.TASK_PAUSED:
        if not any(map(is_paused, tasks)):  # another program has paused it, which no record shows
            row = attrs.evolve(row, state=ServiceState.PAUSED)
        # A task that died with its node is still recorded as paused.
        return attrs.evolve(row, trouble=trouble, text=trouble.reason) if row.state is ServiceState.PAUSED else row
    if trouble is not None:
        text = trouble.reason
        if service.is_job and trouble.kind is TroubleKind.FAILED:
            run = run_progress(service, tasks)
            text = f"{run.error} ({describe_job(service, run)})"
        text = _with_brief_errors(text, service, tasks)
        update = row.update
        if update is not None and service.update_status is not None and trouble.kind is TroubleKind.PAUSED:
            causes = [update.cause]
            if not service.update_status.failure:  # a known failure already has its cause
                causes.append(missing_cause(service, service.update_status, verdict.convergence))
            update = replace(update, cause=_with_brief_errors(": ".join(filter(None, causes)), service, tasks))
            text = update.text
        advice = as_console_advice("; ".join(filter(None, (row.instead_of_rollback, end_advice(verdict.slots)))))
        return attrs.evolve(
            row, state=ServiceState.IN_TROUBLE, text=text, trouble=trouble, update=update, advice=advice
        )
    loop = find_crash_loop(verdict.slots, now) if row.wanted else None
    if loop:  # the tasks keep exiting with code 0
        return attrs.evolve(row, state=ServiceState.RESTARTING, text=loop.text(now))
    return row


def job_row(row: ServiceRow, service: Service, run: JobRun) -> ServiceRow:
    """Return the row with the state and text of the job's `run`, unless the job is stopped or paused."""
    if row.state in (ServiceState.STOPPED, ServiceState.PAUSED):
        return row
    state, text = _job_state_and_text(row, service, run)
    return attrs.evolve(row, state=state, text=text)


def _job_state_and_text(row: ServiceRow, service: Service, run: JobRun) -> tuple[ServiceState, str]:
    description = describe_job(service, run)
    if run.is_over:
        return ServiceState.SCHEDULED if service.schedule else ServiceState.COMPLETE, description
    if not row.running and row.state in (ServiceState.STARTING, ServiceState.RESTARTING):
        is_retry = any(task.restarts for task in run.active)  # if none restarted, `row.text` is about an old run
        if is_retry or row.state is ServiceState.STARTING:
            return row.state, f"{description}, {row.text}"
    return ServiceState.RUNNING, description
