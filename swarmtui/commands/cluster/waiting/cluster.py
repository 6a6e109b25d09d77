"""Implements the wait of `up`, which ends when the tasks have started or part of the project has definitely failed.

They have started when every node is ready, every task is running and stable, and every published port is listening.
A one-shot service that others depend on, such as a migration, must have completed. Whether the services work is the
verdict of `up --wait`, which follows this wait.

The wait ends early if a service fails for good, is in a crash loop, or cannot bind its port. Only the services of the
cluster file count; problems of other services are shown as notes.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

import attrs
import trio
from msgspec import Struct

from swarmtui.client.status import ClusterStatus, NodeStatus
from swarmtui.commands.cluster.query.port_notes import describe_ipv6_holders, pending_ports
from swarmtui.commands.cluster.waiting.blocked_starts import BlockedStarts, waiting_failures
from swarmtui.commands.cluster.waiting.cluster_poll import ClusterPoll, complete_poll
from swarmtui.commands.cluster.waiting.dependencies import is_any_service_running, unfinished_one_shots
from swarmtui.commands.cluster.waiting.jobs import next_run_text
from swarmtui.commands.cluster.waiting.polling import NewExits, Poller, ReadyTimer, max_time_in_state_s
from swarmtui.commands.cluster.waiting.ports import PortFindings, PortWait
from swarmtui.commands.cluster.waiting.startup import OFF, explain_lost_node, fail_if_cluster_stopped, is_retryable
from swarmtui.commands.cluster.waiting.stop_start import start_lost_services
from swarmtui.commands.cluster.waiting.up_progress import UpProgress, nodes_line, service_line, trouble_line
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import WAIT_TIMEOUT_S, UpOptions
from swarmtui.commands.framework.output import Failure, Note, ProgressLine
from swarmtui.health.notes import HealthNote, find_notes
from swarmtui.health.obstacles import diagnose_unmet
from swarmtui.health.ports.troubles import silent_port_trouble, unbound_port_troubles
from swarmtui.health.problems import Problem
from swarmtui.health.readiness import UP, describe_progress, describe_replaced_script, is_fatal, why_not_ready
from swarmtui.health.slot_progress import SlotMark
from swarmtui.health.status import is_node_ready
from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.health.time_limits import stated_time_s
from swarmtui.health.troubles import Trouble, TroubleKind, find_rollback_since, worst_first
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.dependencies import RecordLookup, make_lookup, why_not_running
from swarmtui.objects.health import fails_health_check, seconds_until_stable
from swarmtui.objects.jobs import job_status_of
from swarmtui.objects.port_waits import PORT_TAKEN_TIMEOUT_S
from swarmtui.objects.records import Service, Task
from swarmtui.objects.servers import may_ignore_port
from swarmtui.objects.slots.crash_loops import list_exits, recent_crash_loop
from swarmtui.objects.slots.exits import TaskExit
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport, NodePower, SilentPort

PROGRAM_FINDS_PORT_TAKEN = "already in use"  # the system's text for EADDRINUSE, found in a program's last output
_RECOVERABLE_KINDS = (TroubleKind.CRASHING, TroubleKind.NOT_STARTING)


class HealthOutcome(Struct, frozen=True):
    """The state at the last poll. `lost_nodes` and `troubles` fail `up`, unlike the other `problems`."""

    status: ClusterStatus
    problems: Sequence[Problem]
    lost_nodes: Mapping[str, str]  # the cause and a suggested fix, by the node's name
    troubles: Sequence[Trouble]
    optional_ports: Sequence[SilentPort] = ()  # they are closed, but nothing shows that they should be open
    notes: Sequence[HealthNote] = ()
    verdict_failure: Failure | None = None  # why the services do not work, for --wait
    not_working: Collection[str] = ()  # the names of those services
    quoted_lines: Sequence[str] = ()  # the output of tasks that has been shown
    running_names: Sequence[str] = ()  # of the awaited services that are meant to have tasks

    @property
    def failures(self) -> tuple[Failure, ...]:
        if self.verdict_failure:
            return (self.verdict_failure,)
        others = (trouble for trouble in self.troubles if not trouble.awaited)
        of_services = (Failure(str(trouble), trouble.text) for trouble in others)
        return (*map(Failure, self.lost_nodes.values()), *of_services, *waiting_failures(self.troubles))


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
        """The unrequested exits. Those of a job's failed run count only if it is awaited, or a step has failed."""
        if self.service.is_job and not self.must_complete:
            return list_exits(slot for slot in self.verdict.slots if slot.final is None or slot.has_failed_step)
        return list_exits(self.verdict.slots)


class _Observation(Struct, frozen=True):
    """What one poll means for `up`."""

    poll: ClusterPoll
    report: HostReport
    states: Sequence[_ServiceState]  # of the awaited services
    lookup: RecordLookup
    one_shots: Collection[str]  # the names of those that have yet to complete
    unready_nodes: frozenset[str]
    lost_nodes: Mapping[str, str]  # why each will not become ready, by name

    @property
    def tasks(self) -> list[Task]:
        return [*state.tasks for state in self.states]

    @property
    def notes(self) -> Sequence[HealthNote]:
        return find_notes(self.report, self.poll.time)


@attrs.define
class HealthWait:
    """Polls the cluster until it is healthy, and shows the progress.

    `services` names the services to wait for; None means all. `on_progress` gets the time of the latest progress.
    """

    _context: Context
    _options: UpOptions
    _progress: UpProgress
    _services: Collection[str] | None = None
    _on_progress: Callable[[float], None] = lambda since: None
    _schedule_only_jobs: Collection[str] = ()  # the names of those with `manual: false`
    reasons: Sequence[str] = attrs.field(default=(), init=False)  # why the wait is not over, for the timeout message
    incomplete_names: Collection[str] = attrs.field(default=(), init=False)  # of the services that lack tasks
    earlier_task_ids: Collection[str] = attrs.field(default=(), init=False)  # of the tasks that ran before `up`
    _poller: Poller = attrs.field(init=False)
    _began_at: float = attrs.field(
        init=False, default=attrs.Factory(lambda self: self._context.wall(), takes_self=True)
    )
    _ready_timer: ReadyTimer = attrs.field(factory=ReadyTimer, init=False)
    _port_wait: PortWait = attrs.field(init=False)
    _ports: PortFindings = attrs.field(factory=PortFindings, init=False)  # of the last poll that looked at them
    # When each trouble with a published port was first seen, keyed by its text.
    _port_trouble_since: dict[str, float] = attrs.field(factory=dict, init=False)
    _blocked_starts: BlockedStarts = attrs.field(init=False)
    _new_exits: NewExits = attrs.field(init=False)
    _stopped_steps: StoppedSteps = attrs.field(factory=StoppedSteps, init=False)
    _restarted_services: set[str] = attrs.field(factory=set, init=False)  # by name
    _has_rechecked: bool = attrs.field(default=False, init=False)

    def __attrs_post_init__(self) -> None:
        slow_time_s = _stated_time_beyond_limit_s if self._options.wait else max_time_in_state_s
        self._poller = Poller(allows_slow_starts=self._options.allows_slow_starts, slow_time_s=slow_time_s)
        self._port_wait = PortWait(self._context)
        self._blocked_starts = BlockedStarts(self._began_at)
        self._new_exits = NewExits(self._began_at)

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
                return outcome
            await self._poller.pause()

    def _report_port_holders(self, seen: _Observation, troubles: Sequence[Trouble]) -> None:
        """For each service that is in trouble because its port is taken, say which process holds the port.

        The host finds that out when it publishes the port. A program that binds the port itself says so in its output.
        A holder at ::1 alone causes no trouble, but is named too.
        """
        for text in describe_ipv6_holders(self._context, seen.report, self._is_selected):
            self._context.out.show(Note(text))
        troubled = {trouble.service for trouble in troubles}
        crashed = (trouble for trouble in troubles if trouble.kind is not TroubleKind.UNREACHABLE)
        failed_to_bind = {trouble.service for trouble in crashed if PROGRAM_FINDS_PORT_TAKEN in trouble.text.lower()}
        taken_from_host = [port for port in seen.report.published if port.is_taken and port.service in troubled]
        seen_taken = [taken for taken in self._ports.taken if taken.service in troubled]
        for taken in seen_taken:
            self._context.out.show(Note(silent_port_trouble(taken).text))
        reported = {taken.service for taken in seen_taken}
        services = (service for service in seen.poll.tables.services if service.name in failed_to_bind - reported)
        ports = [port.published_port for service in services for port in service.spec.endpoint_spec.ports]
        ports += [port.port for port in taken_from_host if port.service not in reported]
        for port in dict.fromkeys(ports):
            holder = self._context.machine.find_port_holder(port)
            if holder.is_known:
                description = holder.describe(own_cluster=self._context.cluster.directory)
                self._context.out.show(Note(f"port {port} is taken by {description}"))

    async def _poll(self) -> HealthOutcome | None:
        """Poll once. Return the outcome, or None to keep waiting."""
        seen = await self._observe()
        if seen is None:
            self._record_lack_of_leader()
            return None
        if await self._start_lost_services(seen.states):
            return None
        self._record_progress(seen)
        troubles = self._find_troubles(seen)
        if await self._recheck_unhealthy(seen, troubles):
            return None
        stopped = (
            *_stopped_one_shot_troubles(seen),
            *self._stopped_steps.observe(seen.poll.tables.services, seen.tasks),
        )
        if self._options.wait:
            troubles = tuple(trouble for trouble in troubles if not self._is_left_to_verdict(trouble, seen))
        if fatal := (*self._fatal_troubles(troubles, seen), *stopped):
            return self._end_early(seen, fatal)
        if reasons := await self._reasons_to_wait(seen, troubles):
            self.reasons = [*reasons, *seen.lost_nodes.values()]
            counts = (state.verdict.convergence for state in seen.states)
            self.incomplete_names = [count.service for count in counts if count.running < count.wanted]
            self._show_progress(seen, ())
            return None
        self.reasons = []
        lasting = [trouble for trouble in troubles if trouble.kind not in _RECOVERABLE_KINDS]
        return self._end(seen, lasting)

    def _is_left_to_verdict(self, trouble: Trouble, seen: _Observation) -> bool:
        """Whether only tasks from before this command are unhealthy. Their reloader may be loading a repair."""
        tasks = (task for task in seen.tasks if task.service_name == trouble.service and is_runnable(task))
        is_earlier = all(task.id in self.earlier_task_ids for task in tasks if fails_health_check(task))
        return trouble.kind is TroubleKind.UNHEALTHY and is_earlier

    async def _observe(self) -> _Observation | None:
        """Read the cluster's state, or return None if it has no leader."""
        cluster = self._context.cluster
        try:
            status, records, report = await cluster.status_with_sources()
        except ExpectedError:
            return None
        if status.leader is None or not status.quorum.held:
            return None
        report = report or await cluster.host.report()  # the status waits only briefly for it
        poll = await complete_poll(self._context, status, records)
        tables = poll.tables
        if tables.frozen:  # a task that has exited would still seem to run
            raise CommandFailed(f"the tasks' states are not known: {tables.frozen}")
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, poll.time)
        one_shots = unfinished_one_shots(filter(self._is_awaited, tables.services), lookup)
        verdicts = (verdict for verdict in poll.verdicts if self._is_awaited(verdict.service))
        states = [_ServiceState(verdict, lookup, verdict.service.name in one_shots) for verdict in verdicts]
        unready = frozenset(node.name for node in poll.status.nodes if not is_node_ready(node))
        powers = (power for power in report.nodes if power.name in unready)
        why_lost = {power.name: explain_lost_node(power, report, poll.time) for power in powers}
        lost_nodes = {name: reason for name, reason in why_lost.items() if reason}
        return _Observation(poll, report, states, lookup, one_shots, unready, lost_nodes)

    def _record_lack_of_leader(self) -> None:
        fail_if_cluster_stopped(self._context)
        self.reasons = ["no leader"]
        self._ready_timer.observe(is_ready=False)
        self._progress.show_cluster_starting("no leader")

    def _record_progress(self, seen: _Observation) -> None:
        is_running = is_any_service_running(seen.one_shots, seen.lookup)
        self._poller.observe(seen.tasks, seen.poll.status.leader, seen.unready_nodes, is_one_shot_running=is_running)
        self._on_progress(self._poller.progress_at)

    def _end_early(self, seen: _Observation, fatal: Sequence[Trouble]) -> HealthOutcome:
        self._show_progress(seen, fatal)
        self._report_port_holders(seen, fatal)
        problems = seen.poll.list_problems(seen.report, fatal)
        return HealthOutcome(seen.poll.status, problems, seen.lost_nodes, fatal, notes=seen.notes)

    def _end(self, seen: _Observation, lasting: Sequence[Trouble]) -> HealthOutcome:
        self._show_progress(seen, lasting)
        for text in self._final_notes(seen):
            self._context.out.show(Note(text))
        self._report_port_holders(seen, lasting)
        problems = seen.poll.list_problems(seen.report, lasting)
        optional_ports = self._ports.optional_ports(problems)
        names = [state.service.name for state in seen.states if not state.service.wants_none]
        return HealthOutcome(
            seen.poll.status, problems, seen.lost_nodes, lasting, optional_ports, seen.notes, running_names=names
        )

    async def _start_lost_services(self, states: Sequence[_ServiceState]) -> bool:
        """Start each service once whose node reports only now that its tasks have died. Return whether one started."""
        names = set(self._services or ()) - self._restarted_services
        started = await start_lost_services(self._context, (state.verdict for state in states), names)
        self._restarted_services |= started
        return bool(started)

    async def _recheck_unhealthy(self, seen: _Observation, troubles: Sequence[Trouble]) -> bool:
        """Check the unhealthy tasks once more, because they may have been repaired. Return whether that was done."""
        unhealthy = [trouble for trouble in troubles if trouble.kind is TroubleKind.UNHEALTHY]
        if self._has_rechecked or not unhealthy:
            return False
        self._has_rechecked = True
        self.reasons = [trouble.text for trouble in unhealthy]
        attempts = (task for state in seen.states for slot in state.verdict.slots for task in slot.attempts)
        return await self._context.cluster.recheck_unhealthy(attempts)  # the tasks of an older version fail no `up`

    def _is_awaited(self, service: Service) -> bool:
        """Whether to wait for the service. Scheduled jobs are excluded, or an earlier failed run would fail `up`."""
        return self._is_selected(service.name) and not service.schedule

    def _is_selected(self, name: str) -> bool:
        return self._services is None or name in self._services

    def _find_troubles(self, seen: _Observation) -> tuple[Trouble, ...]:
        troubles = [state.verdict.trouble(seen.poll.time) for state in seen.states]
        troubles += [find_rollback_since(state.service, self._began_at) for state in seen.states]
        troubles += self._lasting_port_troubles(unbound_port_troubles(seen.report, seen.poll.tables.services))
        return worst_first([trouble for trouble in troubles if trouble is not None])

    def _fatal_troubles(self, troubles: Sequence[Trouble], seen: _Observation) -> Iterator[Trouble]:
        """Yield the troubles that end the wait at once.

        A port that cannot be published is one, once it is known which processes wait for it.
        """
        states = seen.states
        are_waits_known = not self._blocked_starts.may_resume(seen.tasks)
        are_waits_known &= not any(
            self._blocked_starts.is_about_to_wait(state.service, seen.lookup, seen.report) for state in states
        )
        by_name = {state.service.name: state for state in states}
        exit_times = {task_exit.task_id: task_exit.at for state in states for task_exit in state.exits}
        new_exit_ids = self._new_exits.observe(exit_times)
        for trouble in troubles:
            if trouble.kind in (TroubleKind.UNREACHABLE, TroubleKind.WAITING):
                if are_waits_known:
                    yield trouble
                continue
            state = by_name[trouble.service]
            has_new_exit = any(task_exit.task_id in new_exit_ids for task_exit in state.exits)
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

    async def _reasons_to_wait(self, seen: _Observation, troubles: Sequence[Trouble]) -> list[str]:
        """Say why the wait goes on. The tasks must first be ready, then be stable, and then have time to listen."""
        reasons = self._describe_unready(seen)
        crashed_names = (trouble.service for trouble in troubles if trouble.kind is TroubleKind.CRASHING)
        reasons += [f"{name} crashed recently and is being monitored" for name in crashed_names]
        self._ready_timer.observe(is_ready=not reasons)
        if reasons:
            if not (seen.unready_nodes or any(pending_ports(seen.report)) or self._port_trouble_since):
                self._poller.expect_change(self._context.cluster, seen.poll.tables.index)
            return reasons
        running = (task for task in seen.tasks if task.status.state is TaskState.RUNNING)
        if left_s := max(map(self._seconds_until_stable, running), default=0.0):
            self._poller.expect_change(self._context.cluster, seen.poll.tables.index, left_s)
            return ["tasks are not stable yet"]
        self._ports = await self._port_wait.poll([state.verdict for state in seen.states], seen.report)
        if self._ports.is_observing:
            self._on_progress(trio.current_time())
        return self._ports.reasons

    def _describe_unready(self, seen: _Observation) -> list[str]:
        """Describe everything that is not ready yet, but may still become so."""
        status = seen.poll.status
        report = seen.report
        nodes = seen.unready_nodes.difference(seen.lost_nodes)
        powers = {node.name: node for node in report.nodes}
        unready = (node for node in status.nodes if node.name in nodes)
        waiting = [f"{node.name} is {_why_not_ready(node, powers.get(node.name))}" for node in unready]
        lacks_nodes = bool(waiting)  # a task that fits no node may then still be placed
        for state in seen.states:
            verdict = state.verdict
            is_ready = not why_not_ready(verdict, UP, self._context.wall(), must_complete=state.must_complete)
            if not is_ready or (lacks_nodes and verdict.convergence.stuck):
                waiting.append(describe_progress(verdict, state.waits_for, must_complete=state.must_complete))
        if waiting:  # also mention full disks, which block new services
            waiting += [node.disk for node in status.nodes if node.disk]
        waiting += [f"port {port} is not listening yet" for port in pending_ports(report)]
        return [*waiting, *self._port_trouble_since]

    def _seconds_until_stable(self, task: Task) -> float:
        age_s = self._context.wall() - task.status.timestamp
        return seconds_until_stable(task.spec.container_spec, max(age_s, self._ready_timer.ready_s))

    def _show_progress(self, seen: _Observation, troubles: Sequence[Trouble]) -> None:
        node_count = len(seen.poll.status.nodes)
        nodes = nodes_line(node_count - len(seen.unready_nodes), len(seen.lost_nodes), node_count)
        lines = {state.service.name: self._progress_line(state) for state in seen.states if not state.service.stopped}
        # The worst trouble comes first, so reverse them to let it overwrite the service's others.
        lines |= {trouble.service: trouble_line(trouble) for trouble in reversed(troubles)}
        self._progress.update(nodes, lines.values())

    def _progress_line(self, state: _ServiceState) -> ProgressLine:
        name = state.service.name
        quiet = self._options.quiet_pull
        for silent in self._ports.awaited:
            if silent.service == name:
                where = "" if may_ignore_port(state.service.spec.task_template) else f" on port {silent.port}"
                return ProgressLine(name, SlotMark.MOVING, "waiting", f"for it to listen{where}")
        return service_line(
            state.service,
            state.tasks,
            state.verdict.convergence,
            state.lookup,
            must_complete=state.must_complete,
            quiet_pull=quiet,
        )

    def _final_notes(self, seen: _Observation) -> Iterator[str]:
        tables = seen.poll.tables
        for task in seen.tasks:
            status = task.status
            if status.state is TaskState.COMPLETE and status.error and status.timestamp >= self._began_at:
                yield f"{task.name} exited: {status.error}"
        for service in tables.services:
            if job_status_of(service).next_at:
                yield next_run_text(service, allows_run=service.name not in self._schedule_only_jobs)
        yield from self._ports.harmless_conflicts
        for state in seen.states:
            yield from _notes_on_success(state.verdict, self._began_at, seen.poll.time)


def _stated_time_beyond_limit_s(task: Task) -> float:
    """The limit begins when a slow start ends, so with --wait a task gets the longer of the two, and not their sum."""
    if task.status.state is not TaskState.STARTING:
        return max_time_in_state_s(task)
    return max(0.0, stated_time_s(task) - WAIT_TIMEOUT_S)


def _stopped_one_shot_troubles(seen: _Observation) -> Iterator[Trouble]:
    tables = seen.poll.tables
    stopped = (service for service in tables.services if service.name in seen.one_shots and service.stopped)
    return filter(None, (diagnose_unmet(service, seen.lookup, tables.nodes) for service in stopped))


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
