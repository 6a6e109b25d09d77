"""Implements the wait of `up`, which ends when the cluster is healthy or part of it has definitely failed.

The cluster is healthy when every node is ready, every task is running and stable, and every published port is
listening. A task is stable after HEALTHY_AFTER_S, because even a program that exits at once runs briefly. A one-shot
service that others depend on, such as a migration, must have completed.

The wait ends early if a service fails for good, is in a crash loop, or cannot bind its port. Only the services of the
cluster file count; problems of other services are shown as notes.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs
import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.status import ClusterStatus, NodeStatus
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Note, ProgressLine
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.progress.starting import UpProgress, nodes_line, service_line, trouble_line
from swarmtui.commands.query.port_notes import pending_ports, show_taken_ports
from swarmtui.commands.query.views import TableSnapshot, fetch, tables_from_records
from swarmtui.commands.waiting.dependencies import is_any_service_running, unfinished_one_shots
from swarmtui.commands.waiting.env_notes import outdated_env_notes
from swarmtui.commands.waiting.jobs import next_run_text
from swarmtui.commands.waiting.polling import Poller
from swarmtui.commands.waiting.ports import PortWait
from swarmtui.commands.waiting.startup import OFF, explain_lost_node, fail_if_cluster_stopped, is_retryable
from swarmtui.commands.waiting.stop_start import start_lost_services
from swarmtui.datadir.markers.shell_variables import withheld_names
from swarmtui.health.obstacles import diagnose_unmet
from swarmtui.health.polled_facts import polled_facts
from swarmtui.health.ports import silent_port_trouble, unbound_port_troubles
from swarmtui.health.problems import Problem, find_problems
from swarmtui.health.readiness import UP, describe_progress, describe_replaced_script, is_fatal, why_not_ready
from swarmtui.health.slot_progress import SlotMark
from swarmtui.health.status import is_node_ready, with_counts
from swarmtui.health.troubles import Trouble, TroubleKind, find_rollback_since, worst_first
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.dependencies import RecordLookup, make_lookup, why_not_running
from swarmtui.objects.health import HEALTHY_AFTER_S, enabled_health_check
from swarmtui.objects.jobs import job_status_of
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.crash_loops import list_exits, recent_crash_loop
from swarmtui.objects.slots.exits import TaskExit
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport, NodePower, SilentPort

PORT_TAKEN_TIMEOUT_S = 1.5  # the port's holder may be exiting, and the host retries every second
PROGRAM_FINDS_PORT_TAKEN = "already in use"  # the system's text for EADDRINUSE, found in a program's last output


class HealthOutcome(Struct, frozen=True):
    """The state at the last poll. `lost_nodes` and `troubles` fail `up`, unlike the other `problems`."""

    status: ClusterStatus
    problems: Sequence[Problem]
    lost_nodes: Mapping[str, str]  # the cause and a suggested fix, by the node's name
    troubles: Sequence[Trouble]
    optional_ports: Sequence[SilentPort] = ()  # they are closed, but nothing shows that they should be open

    @property
    def failures(self) -> tuple[Failure, ...]:
        of_services = (Failure(str(trouble), trouble.text) for trouble in self.troubles)
        return (*map(Failure, self.lost_nodes.values()), *of_services)


class _ServiceState(Struct, frozen=True):
    verdict: ServiceVerdict
    lookup: RecordLookup
    must_complete: bool = False  # other services are waiting for this one to complete

    @property
    def service(self) -> Service:
        return self.verdict.service

    @property
    def tasks(self) -> Sequence[Task]:
        return self.verdict.tasks

    @property
    def waits_for(self) -> str:
        """Why a task is not running yet, or ""."""
        return next(filter(None, (why_not_running(task, self.lookup) for task in self.tasks)), "")

    @property
    def exits(self) -> list[TaskExit]:
        """The unrequested exits. Those of a job's failed run count only if other services are waiting for it."""
        if self.service.is_job and not self.must_complete:
            return list_exits(slot for slot in self.verdict.slots if slot.final is None)
        return list_exits(self.verdict.slots)


def _service_state(verdict: ServiceVerdict, lookup: RecordLookup, one_shots: Collection[str]) -> _ServiceState:
    return _ServiceState(verdict, lookup, verdict.service.name in one_shots)


@attrs.define
class HealthWait:
    """Polls the cluster until it is healthy, and shows the progress.

    `services` names the services to wait for; None means all. `on_progress` gets the time of the latest progress.
    """

    _context: Context
    _env_file: Path
    _options: UpOptions
    _progress: UpProgress
    _services: Collection[str] | None = None
    _on_progress: Callable[[float], None] = lambda since: None
    reasons: Sequence[str] = attrs.field(default=(), init=False)  # why the wait is not over, for the timeout message
    _poller: Poller = attrs.field(init=False)
    _began_at: float = attrs.field(
        init=False, default=attrs.Factory(lambda self: self._context.wall(), takes_self=True)
    )
    _healthy_since: float | None = None  # since when there has been no reason to wait, by trio's clock
    _port_wait: PortWait = attrs.field(init=False)
    # When each trouble with a published port was first seen, keyed by its text.
    _port_trouble_since: dict[str, float] = attrs.field(factory=dict, init=False)
    _ports: Sequence[tuple[str, int]] = attrs.field(default=(), init=False)  # (service name, published port)
    _services_with_taken_port: frozenset[str] = attrs.field(default=frozenset(), init=False)  # by name
    _earlier_exit_ids: set[str] | None = attrs.field(default=None, init=False)  # the tasks that exited before this wait
    _restarted_services: set[str] = attrs.field(factory=set, init=False)  # by name

    def __attrs_post_init__(self) -> None:
        self._poller = Poller(allows_slow_starts=self._options.allows_slow_starts)
        self._port_wait = PortWait(self._context)

    async def wait(self, *, has_written: bool = True) -> HealthOutcome:
        """Poll until there is an outcome.

        With `has_written`, pause before the first poll, because a service that was just written has no tasks yet.
        """
        if has_written:
            await self._poller.pause()
        while True:
            try:
                outcome = await self._poll()
            except ExpectedError as error:
                if not is_retryable(self._context, error):
                    raise
                self.reasons = [str(error)]
                outcome = None
            if outcome is not None:
                self._report_port_holders(outcome.troubles)
                return outcome
            await self._poller.pause()

    def _report_port_holders(self, troubles: Sequence[Trouble]) -> None:
        """For each service that is in trouble because its port is taken, say which process holds the port.

        The host finds that out when it publishes the port. A program that binds the port itself says so in its output.
        """
        troubled = {trouble.service for trouble in troubles}
        crashed = (trouble for trouble in troubles if trouble.kind is not TroubleKind.UNREACHABLE)
        lacking_port = {trouble.service for trouble in crashed if PROGRAM_FINDS_PORT_TAKEN in trouble.text.lower()}
        lacking_port |= troubled & self._services_with_taken_port
        seen_taken = [taken for taken in self._port_wait.taken if taken.port.service in troubled]
        for taken in seen_taken:
            self._context.out.show(Note(silent_port_trouble(taken.port).text))
        lacking_port -= {taken.port.service for taken in seen_taken}
        for name, port in self._ports:
            if name not in lacking_port:
                continue
            if holder := self._context.machine.describe_port_holder(port):
                self._context.out.show(Note(f"port {port} is taken by {holder}"))

    async def _poll(self) -> HealthOutcome | None:
        """Poll once. Return the outcome, or None to keep waiting."""
        context = self._context
        status = records = report = None
        with suppress(ExpectedError):
            status, records, report = await context.cluster.status_with_sources()
        if status is None or status.leader is None or not status.quorum.held:
            fail_if_cluster_stopped(context)
            self.reasons = ["no leader"]
            self._healthy_since = None
            self._progress.show_cluster_starting("no leader")
            return None
        # The status waits only briefly for the host's report and the records. On a busy machine they may be missing.
        report = report or await context.cluster.host.report()
        if records:
            tables = tables_from_records(records)
        else:
            tables = await fetch(context, "service", "task", "node")
            status = with_counts(status, tables.nodes, tables.services, tables.tasks)
        if tables.frozen:  # a task that has exited would still seem to run
            raise CommandFailed(f"the tasks' states are not known: {tables.frozen}")

        self._ports = [
            (service.name, port.published_port)
            for service in tables.services
            for port in service.spec.endpoint_spec.ports
        ]
        self._services_with_taken_port = frozenset(port.service for port in report.published if port.is_taken)
        now = context.wall()
        unready = {node.name for node in status.nodes if not is_node_ready(node)}
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, now)
        one_shots = unfinished_one_shots(filter(self._is_awaited, tables.services), lookup)
        all_states = [_service_state(verdict, lookup, one_shots) for verdict in tables.verdicts()]
        states = [state for state in all_states if self._is_awaited(state.service)]
        if await self._start_lost_services(states):
            return None
        all_tasks = [task for state in states for task in state.tasks]
        self._poller.observe(
            all_tasks, status.leader, frozenset(unready), is_one_shot_running=is_any_service_running(one_shots, lookup)
        )
        self._on_progress(self._poller.progress_at)

        why_lost = {node.name: explain_lost_node(node, report, now) for node in report.nodes if node.name in unready}
        lost_nodes = {name: reason for name, reason in why_lost.items() if reason}
        troubles = self._find_troubles(states, tables, report)
        nodes = nodes_line(len(status.nodes) - len(unready), len(lost_nodes), len(status.nodes))
        stopped = (state.service for state in all_states if state.must_complete and state.service.stopped)
        incomplete = filter(None, (diagnose_unmet(service, lookup, tables.nodes) for service in stopped))
        if fatal := (*self._fatal_troubles(troubles, states), *incomplete):
            self._show_progress(nodes, states, fatal)
            problems = self._list_problems(status, tables, all_states, report, fatal)
            return HealthOutcome(status, problems, lost_nodes, fatal)

        waiting = self._reasons_to_wait(status, report, states, [name for name in unready if not why_lost.get(name)])
        recoverable = [
            trouble for trouble in troubles if trouble.kind in (TroubleKind.CRASHING, TroubleKind.NOT_STARTING)
        ]
        crashed_names = (trouble.service for trouble in recoverable if trouble.kind is TroubleKind.CRASHING)
        waiting += [f"{name} crashed recently and is being monitored" for name in crashed_names]
        if waiting:
            self._healthy_since = None
        is_stable = not waiting and self._is_stable(states)
        if is_stable:
            waiting = await self._reasons_to_wait_for_ports(states, report)
            is_stable = not waiting
        if waiting:
            self.reasons = [*waiting, *lost_nodes.values()]
        elif is_stable:
            self.reasons = []
        else:
            self.reasons = ["tasks are not stable yet"]
        lasting = tuple(trouble for trouble in troubles if trouble not in recoverable)
        self._show_progress(nodes, states, lasting if is_stable else ())
        if not is_stable:
            return None

        self._show_outdated_env_notes(tables)
        self._show_exit_notes(all_tasks)
        for service in tables.services:
            if job_status_of(service).next_at:
                context.out.show(Note(next_run_text(service)))
        show_taken_ports(context, (taken for taken in self._port_wait.taken if not taken.is_needed))
        for state in states:
            for text in _notes_on_success(state.verdict, self._began_at, now):
                context.out.show(Note(text))
        report = attrs.evolve(report, silent_ports=(*self._port_wait.silent_ports, *report.silent_ports))
        problems = self._list_problems(status, tables, all_states, report, lasting)
        subjects = {problem.subject for problem in problems}
        optional_ports = [port for port in self._port_wait.optional_ports if port.service not in subjects]
        return HealthOutcome(status, problems, lost_nodes, lasting, optional_ports)

    def _list_problems(
        self,
        status: ClusterStatus,
        tables: TableSnapshot,
        states: Sequence[_ServiceState],
        report: HostReport,
        failures: Sequence[Trouble],
    ) -> Sequence[Problem]:
        """List the problems. Only the wait knows some of its `failures`, such as a rollback."""
        facts = polled_facts(status, tables.nodes, [state.verdict for state in states], report, self._context.wall())
        troubles = {(trouble.service, trouble.kind): trouble for trouble in (*facts.troubles, *failures)}
        return find_problems(replace(facts, troubles=list(troubles.values())))

    async def _start_lost_services(self, states: Sequence[_ServiceState]) -> bool:
        """Start each service once whose node reports only now that its tasks have died. Return whether one started."""
        names = set(self._services or ()) - self._restarted_services
        started = await start_lost_services(self._context, (state.verdict for state in states), names)
        self._restarted_services |= started
        return bool(started)

    def _is_awaited(self, service: Service) -> bool:
        """Whether to wait for the service. Scheduled jobs are excluded, or an earlier failed run would fail `up`."""
        return self._is_selected(service.name) and not service.schedule

    def _is_selected(self, name: str) -> bool:
        return self._services is None or name in self._services

    def _find_troubles(
        self, states: Sequence[_ServiceState], tables: TableSnapshot, report: HostReport
    ) -> tuple[Trouble, ...]:
        now = self._context.wall()
        troubles = [state.verdict.trouble(now) for state in states]
        if self._earlier_exit_ids is None:
            self._earlier_exit_ids = {
                task_exit.task_id for state in states for task_exit in state.exits if task_exit.at < self._began_at
            }
        troubles += [find_rollback_since(state.service, self._began_at) for state in states]
        troubles += self._lasting_port_troubles(unbound_port_troubles(report, tables.services))
        return worst_first([trouble for trouble in troubles if trouble is not None])

    def _fatal_troubles(self, troubles: Sequence[Trouble], states: Sequence[_ServiceState]) -> Iterator[Trouble]:
        """Yield the troubles that end the wait at once. A port that cannot be published is always one."""
        by_name = {state.service.name: state for state in states}
        for trouble in troubles:
            if trouble.kind is TroubleKind.UNREACHABLE:
                yield trouble
                continue
            state = by_name[trouble.service]
            has_new_exit = any(task_exit.task_id not in (self._earlier_exit_ids or ()) for task_exit in state.exits)
            if is_fatal(trouble, state.verdict, UP, has_new_exit=has_new_exit):
                yield trouble

    def _lasting_port_troubles(self, troubles: Sequence[Trouble]) -> list[Trouble]:
        """Return the port troubles that have lasted for PORT_TAKEN_TIMEOUT_S, and note when the others began."""
        now = trio.current_time()
        self._port_trouble_since = {
            trouble.text: self._port_trouble_since.get(trouble.text, now)
            for trouble in troubles
            if self._is_selected(trouble.service)
        }
        return [
            trouble
            for trouble in troubles
            if now - self._port_trouble_since.get(trouble.text, now) >= PORT_TAKEN_TIMEOUT_S
        ]

    def _reasons_to_wait(
        self, status: ClusterStatus, report: HostReport, states: Sequence[_ServiceState], nodes: Collection[str]
    ) -> list[str]:
        """Describe everything that is not ready yet. `nodes` names the unready nodes that may still become ready."""
        powers = {node.name: node for node in report.nodes}
        unready = (node for node in status.nodes if node.name in nodes)
        waiting = [f"{node.name} is {_why_not_ready(node, powers.get(node.name))}" for node in unready]
        lacks_nodes = bool(waiting)  # a task that fits no node may then still be placed
        for state in states:
            verdict = state.verdict
            is_ready = not why_not_ready(verdict, UP, self._context.wall(), must_complete=state.must_complete)
            if not is_ready or (lacks_nodes and verdict.convergence.stuck):
                waiting.append(describe_progress(verdict, state.waits_for, must_complete=state.must_complete))
        if waiting:  # also mention full disks, which block new services
            waiting += [node.disk for node in status.nodes if node.disk]
        waiting += [f"port {port} is not listening yet" for port in pending_ports(report)]
        return [*waiting, *self._port_trouble_since]

    async def _reasons_to_wait_for_ports(self, states: Sequence[_ServiceState], report: HostReport) -> list[str]:
        """Return a reason to wait for each task that may still begin to listen on its port."""
        await self._port_wait.poll([state.verdict for state in states], report)
        if self._port_wait.is_observing:
            self._on_progress(trio.current_time())
        reasons = [f"{silent.task} is not listening on port {silent.port} yet" for silent in self._port_wait.awaited]
        return reasons + [f"{name} does not answer on its port" for name in self._port_wait.reloading_services]

    def _is_stable(self, states: Sequence[_ServiceState]) -> bool:
        """Whether everything has been running for HEALTHY_AFTER_S. Tasks with a health check are stable at once.

        The time is measured on both the wall clock and the monotonic clock, because the wall clock can be set back.
        """
        now = trio.current_time()
        wall = self._context.wall()
        if self._healthy_since is None:
            self._healthy_since = now
        running = (task for state in states for task in state.tasks if task.status.state is TaskState.RUNNING)
        statuses = [task.status for task in running if enabled_health_check(task.spec.container_spec) is None]
        ages = [wall - status.timestamp for status in statuses]
        return now - self._healthy_since >= HEALTHY_AFTER_S or all(age >= HEALTHY_AFTER_S for age in ages)

    def _show_progress(self, nodes: ProgressLine, states: Sequence[_ServiceState], troubles: Sequence[Trouble]) -> None:
        lines = {state.service.name: self._progress_line(state) for state in states if not state.service.stopped}
        # The worst trouble comes first, so reverse them to let it overwrite the service's others.
        lines |= {trouble.service: trouble_line(trouble) for trouble in reversed(troubles)}
        self._progress.update(nodes, lines.values())

    def _progress_line(self, state: _ServiceState) -> ProgressLine:
        name = state.service.name
        quiet = self._options.quiet_pull
        for silent in self._port_wait.awaited:
            if silent.service == name:
                return ProgressLine(name, SlotMark.MOVING, "waiting", f"for it to listen on port {silent.port}")
        return service_line(
            state.service,
            state.tasks,
            state.verdict.convergence,
            state.lookup,
            must_complete=state.must_complete,
            quiet_pull=quiet,
        )

    def _show_outdated_env_notes(self, tables: TableSnapshot) -> None:
        withheld = withheld_names(self._context.cluster.directory)
        for text in outdated_env_notes(self._env_file, tables.services, tables.tasks_by_service(), withheld):
            self._context.out.show(Note(text))

    def _show_exit_notes(self, tasks: Sequence[Task]) -> None:
        """Show the error of each task that has completed with one during this wait."""
        for task in tasks:
            status = task.status
            if status.state is TaskState.COMPLETE and status.error and status.timestamp >= self._began_at:
                self._context.out.show(Note(f"{task.name} exited: {status.error}"))


def _notes_on_success(verdict: ServiceVerdict, began: float, now: float) -> Iterator[str]:
    """Yield what the user must know about a service that does not fail the wait."""
    name = verdict.service.name
    loops = filter(None, (recent_crash_loop(slot, now) for slot in verdict.slots))
    if any(loop.last.failed and loop.last.ran for loop in loops):
        yield f"{name} crashed recently but is running now"
    if verdict.convergence.no_node_note:
        yield verdict.convergence.no_node_note
    if note := describe_replaced_script(verdict, began):
        yield note


def _why_not_ready(node: NodeStatus, power: NodePower | None) -> str:
    """Describe an unready node, to complete the sentence "n2 is …"."""
    if power is not None and power.power in OFF:
        return f"{power.power}, not ready ({power.text})" if power.text else f"{power.power}, not ready"
    if node.state in ("paused", "stopped", "down", "unknown"):
        return f"{node.state}, not ready"
    return f"not ready ({node.status})"
