"""Waits for `up` until the cluster is healthy or part of it has definitely failed.

    every node ready  ->  every task running, every published port listening  ->  all of it stable  ->  healthy
    a service fails and is not restarted, crashes again and again, or its port is taken  ->  at once, with the reason

A service that others need to complete, such as a migration, is waited for until it has.
Stable is what has run for STEADY_S: a program that ends as soon as it is started runs at some moments as well. Only the
services of the cluster file count; what is wrong with others is said.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

import attrs
import trio

from swarmtui.client.silent_tasks import LISTEN_PATIENCE_S, silent_tasks
from swarmtui.client.status import ClusterStatus, NodeStatus
from swarmtui.client.targets import LIVE_MANAGER_STATES
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import TryLater, exit_code_of
from swarmtui.commands.framework.output import Note, ProgressLine
from swarmtui.commands.framework.slot_progress import SlotMark
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.progress.starting import UpProgress, nodes_line, service_line, trouble_line
from swarmtui.commands.query.convergence import Convergence, convergence_of
from swarmtui.commands.query.port_notes import ports_in_trouble, ports_not_yet
from swarmtui.commands.query.service_health import (
    Kind,
    Trouble,
    port_troubles,
    rolled_back_since,
    trouble_of,
    why_behind,
    worst_first,
)
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.commands.waiting.dependencies import is_any_running, unfinished_one_shots
from swarmtui.commands.waiting.env_notes import outdated_by_env
from swarmtui.commands.waiting.jobs import next_run_words
from swarmtui.commands.waiting.polling import POLL_S, Poller
from swarmtui.commands.waiting.services import STEADY_S
from swarmtui.objects.crashing import ends_of
from swarmtui.objects.dependencies import Known, known_from, why_not_running
from swarmtui.objects.health import check_of
from swarmtui.objects.jobs import status_of
from swarmtui.objects.records import Service, Task
from swarmtui.objects.shell_variables import withheld
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import FaultReport, HostReport, NodePower, Power

T = TypeVar("T")

PORT_PATIENCE_S = 1.5  # for a port that cannot be had: who has it may be about to go, and the host tries every second
START_S = 5.0  # a node that has run for less may not be ready for that reason alone
IN_USE = "already in use"  # as programs end that cannot have their port
CALM_S = 10.0  # without another end, and what crashed before `up` is taken for mended

OFF = (Power.KILLED, Power.STOPPED, Power.EXITED)
_LOST = (Power.REFUSED, Power.EXITED)  # after the start that `up` ordered: nobody starts these again

_Ends = Mapping[str, Mapping[str, float]]  # by service, which of its tasks ended, and when


@attrs.frozen
class Outcome:
    """What can never be well, each with what to do; everything else is, unless a service's trouble ended the waiting."""

    lost_nodes: tuple[str, ...] = ()
    troubles: tuple[Trouble, ...] = ()

    @property
    def failures(self) -> tuple[str, ...]:
        return (*self.lost_nodes, *map(str, self.troubles))


@attrs.frozen
class _Standing:
    """A service that counts, its tasks, and how far it is."""

    service: Service
    own: Sequence[Task]
    convergence: Convergence
    waits: str  # for what
    must_complete: bool = False  # others need it to, and it has not

    @property
    def is_behind(self) -> bool:
        if self.must_complete and not (self.convergence.is_over and not self.convergence.running):
            return not self.convergence.stuck
        return not self.convergence.is_settled and self.convergence.running < self.convergence.wanted

    def __str__(self) -> str:
        why = self.waits or why_behind(self.service, self.own, self.convergence)
        one = self.convergence
        if self.must_complete and one.running:
            return f"{one.service} has not completed yet"
        if one.updating:
            serving = f"{one.service}: {one.running} of {one.wanted} tasks updated, {one.serving} serving"
            return f"{serving}: {why}" if why else serving
        return f"{one.service} has {one.running} of {one.wanted} tasks running{f': {why}' if why else ''}"


def _standing_of(
    service: Service, own: Sequence[Task], tables: Tables, known: Known, one_shots: Collection[str]
) -> _Standing:
    waits = next(filter(None, (why_not_running(task, known) for task in own)), "")
    return _Standing(service, own, convergence_of(service, own, tables.nodes), waits, service.name in one_shots)


@attrs.define
class HealthWait:
    """`missing` is filled with what is not well yet, for whoever gives up. `services` are the names of those that count;
    None: all. `env_file` is what tasks are given when they are started. `moved` is told when something moved last."""

    _context: Context
    _missing: list[str]
    _env_file: Path
    _options: UpOptions
    _progress: UpProgress
    _services: Collection[str] | None = None
    _moved: Callable[[float], None] = lambda since: None
    _poller: Poller = attrs.field(init=False)
    _began: float = attrs.field(init=False, default=attrs.Factory(lambda self: self._context.wall(), takes_self=True))
    _well_since: float | None = None
    _silent_since: float | None = attrs.field(default=None, init=False)
    _silent_ports: Mapping[str, int] = attrs.field(factory=dict, init=False)  # that are waited for, by service
    _taken_since: dict[str, float] = attrs.field(factory=dict, init=False)
    _ports: Sequence[tuple[str, int]] = attrs.field(default=(), init=False)  # that services publish, by name
    _ends: _Ends = attrs.field(factory=dict, init=False)
    _ends_before: _Ends | None = attrs.field(default=None, init=False)  # of before all this

    def __attrs_post_init__(self) -> None:
        self._poller = Poller(allows_slow_starts=self._options.allows_slow_starts)

    async def wait(self) -> Outcome:
        while True:
            await self._poller.pause()  # also before the first poll: a new service has no tasks yet
            outcome = await once_it_answers(self._context, self._missing, self._look)
            if outcome is not None:
                self._say_holders(outcome.troubles)
                return outcome

    def _say_holders(self, troubles: Iterable[Trouble]) -> None:
        """Who has the ports that services in trouble lack. A program that listens by itself tells of it in words of its own."""
        lacking = {one.service for one in troubles if IN_USE in one.text.lower()}
        for name, port in self._ports:
            if name in lacking and (holder := self._context.machine.holder_of(port)):
                self._context.out.show(Note(f"port {port} is taken by {holder}"))

    async def _look(self) -> Outcome | None:
        """None while something is still on its way."""
        context = self._context
        status = await status_now(context)
        if status is None or status.leader is None or not status.quorum.held:
            self._missing[:], self._well_since = ["no leader"], None
            self._progress.waits_for_cluster("no leader")
            return None
        report = await context.cluster.host.report()
        tables = await fetch(context, "service", "task", "node")
        self._ports = [
            (one.name, port.published_port) for one in tables.services for port in one.spec.endpoint_spec.ports
        ]
        by_service = tables.tasks_by_service()
        now, unready = context.wall(), {node.name for node in status.nodes if not _is_ready(node)}
        known = known_from(tables.services, tables.tasks, tables.nodes, now)
        one_shots = unfinished_one_shots(filter(self._is_awaited, tables.services), known)
        every = [_standing_of(one, by_service[one.id], tables, known, one_shots) for one in tables.services]
        standings = [one for one in every if self._is_awaited(one.service)]
        self._poller.observe(
            [task for one in standings for task in one.own],
            status.leader,
            frozenset(unready),
            one_shot_runs=is_any_running(one_shots, known),
        )
        self._moved(self._poller.progress_at)
        away = {node.name: _why_away(node, report, now) for node in report.nodes if node.name in unready}
        gone = tuple(filter(None, away.values()))
        troubles = self._troubles(standings, tables, report)
        nodes = nodes_line(len(status.nodes) - len(unready), len(gone), len(status.nodes))
        if hopeless := tuple(filter(self._is_hopeless, troubles)):
            self._show(nodes, standings, hopeless)
            return Outcome(gone, hopeless)
        waiting = self._waiting(status, report, standings, [name for name in unready if not away.get(name)])
        mended = [one for one in troubles if one.kind in (Kind.CRASHING, Kind.NOT_STARTING)]
        crashed = [one for one in mended if one.kind is Kind.CRASHING]
        waiting += [
            f"{one.service} crashed recently and is being monitored"
            for one in crashed
            if not self._is_calm(one.service)
        ]
        if waiting:
            self._well_since = None
        stable = not waiting and self._is_stable(standings)
        if stable and (waiting := await self._silent(standings)):
            stable = False
        self._missing[:] = [*waiting, *gone] if waiting else [] if stable else ["tasks are not stable yet"]
        lasting = tuple(one for one in troubles if one not in mended)
        self._show(nodes, standings, lasting if stable else ())
        if not stable:
            return None
        for text in outdated_by_env(self._env_file, tables.services, by_service, withheld(context.cluster.directory)):
            context.out.show(Note(text))
        for task in (task for one in standings for task in one.own):
            if task.status.state is TaskState.COMPLETE and task.status.error and task.status.timestamp >= self._began:
                context.out.show(Note(f"{task.name} exited: {task.status.error}"))
        self._say_beside([one for one in every if not self._is_awaited(one.service)], report)
        for one in crashed:
            context.out.show(Note(f"{one.service} crashed recently but is running now"))
        return Outcome(gone, lasting)

    def _is_awaited(self, service: Service) -> bool:
        """How last night's run went is no failure of today's `up`."""
        return self._counts(service.name) and not service.schedule

    def _counts(self, name: str) -> bool:
        return self._services is None or name in self._services

    def _troubles(self, standings: Sequence[_Standing], tables: Tables, report: HostReport) -> tuple[Trouble, ...]:
        now = self._context.wall()
        found = [trouble_of(one.service, one.own, one.convergence, now) for one in standings]
        self._ends = {
            one.service.name: {end.task_id: end.at for end in ends_of(one.service, one.own)} for one in standings
        }
        if self._ends_before is None:
            self._ends_before = {
                name: {task_id: at for task_id, at in ends.items() if at < self._began}
                for name, ends in self._ends.items()
            }
        found += [rolled_back_since(one.service, self._began) for one in standings]
        return worst_first([*filter(None, found), *self._taken(port_troubles(report, tables.services))])

    def _is_hopeless(self, trouble: Trouble) -> bool:
        """No use in waiting for the others. What crashed or failed before all this may be mended, as by a variable that it lacked."""
        if trouble.kind in (Kind.CRASHING, Kind.NOT_STARTING, Kind.FAILED):
            return not self._ends[trouble.service].keys() <= (self._ends_before or {}).get(trouble.service, {}).keys()
        return trouble.kind in (Kind.PAUSED, Kind.UNREACHABLE, Kind.UNHEALTHY)

    def _is_calm(self, name: str) -> bool:
        return self._context.wall() - max(self._ends[name].values()) >= CALM_S

    def _taken(self, troubles: Sequence[Trouble]) -> list[Trouble]:
        """Those of the ports that could not be had for a while already."""
        now = trio.current_time()
        self._taken_since = {
            one.text: self._taken_since.get(one.text, now) for one in troubles if self._counts(one.service)
        }
        return [one for one in troubles if now - self._taken_since.get(one.text, now) >= PORT_PATIENCE_S]

    def _waiting(
        self, status: ClusterStatus, report: HostReport, standings: Sequence[_Standing], nodes: Collection[str]
    ) -> list[str]:
        """What is on its way, these nodes first."""
        powers = {node.name: node for node in report.nodes}
        waiting = [
            f"{node.name} is {_why_not_ready(node, powers.get(node.name))}"
            for node in status.nodes
            if node.name in nodes
        ]
        # as long as nodes are missing it is no use to ask which tasks fit nowhere
        waiting += [str(one) for one in standings if one.is_behind or (waiting and one.convergence.stuck)]
        if waiting:  # nothing is written where the leader's disk is full: no node becomes ready, no task runs
            waiting += [node.disk for node in status.nodes if node.disk]
        waiting += [f"port {port} is not listening yet" for port in ports_not_yet(report)]
        return [*waiting, *self._taken_since]

    async def _silent(self, standings: Sequence[_Standing]) -> list[str]:
        """Tasks that do not listen yet on the ports that their services publish. After a while that is said, and no more waited
        for: a program need not use its port."""
        silent = await silent_tasks([(one.service, one.own) for one in standings], self._context.machine.accepts)
        self._silent_since = self._silent_since or trio.current_time()
        is_patient = trio.current_time() - self._silent_since < LISTEN_PATIENCE_S
        self._silent_ports = {one.task.service_name: one.port for one in silent if is_patient}
        if is_patient:
            return [f"{one.task.name} is not listening on port {one.port} yet" for one in silent]
        for one in {
            one.task.service_id: one for one in reversed(silent)
        }.values():  # of each service the first says enough
            self._context.out.show(Note(str(one)))
        return []

    def _is_stable(self, standings: Sequence[_Standing]) -> bool:
        """All is well, and has been for as long as tells; a health check tells at once. What ran before anybody looked counts, by the clock of the nodes,
        which may have been put back."""
        now, wall = trio.current_time(), self._context.wall()
        if self._well_since is None:
            self._well_since = now
        runs = [
            task.status
            for one in standings
            for task in one.own
            if task.status.state is TaskState.RUNNING and check_of(task.spec.container_spec) is None
        ]
        ages = [wall - status.timestamp for status in runs]
        return now - self._well_since >= STEADY_S or all(age >= STEADY_S for age in ages)

    def _show(self, nodes: ProgressLine, standings: Sequence[_Standing], troubles: Sequence[Trouble]) -> None:
        lines = {one.service.name: self._line(one) for one in standings if not one.service.stopped}
        lines |= {one.service: trouble_line(one) for one in reversed(troubles)}  # the worst one stays
        self._progress.update(nodes, lines.values())

    def _line(self, one: _Standing) -> ProgressLine:
        name, quiet = one.service.name, self._options.quiet_pull
        if name in self._silent_ports:
            return ProgressLine(
                name, SlotMark.MOVING, "waiting", f"for it to listen on port {self._silent_ports[name]}"
            )
        why = one.waits or why_behind(one.service, one.own, one.convergence)
        return service_line(
            one.service, one.own, one.convergence, why, must_complete=one.must_complete, quiet_pull=quiet
        )

    def _say_beside(self, others: Sequence[_Standing], report: HostReport) -> None:
        """What fails nothing: other services in trouble, jobs that wait for their time, and ports at which connections wait."""
        now = self._context.wall()
        troubles = [trouble_of(one.service, one.own, one.convergence, now) for one in others]
        coming = [next_run_words(one.service) for one in others if status_of(one.service).next_at]
        for text in [*map(str, filter(None, troubles)), *coming, *ports_in_trouble(report)]:
            self._context.out.show(Note(text))


# ---------------------------------------------------------------------------------------------------------------- nodes


async def once_it_answers(context: Context, missing: list[str], ask: Callable[[], Awaitable[T]]) -> T:
    """What `ask` returns. While a cluster starts on a busy machine an answer may take longer than one call waits for it; it
    is asked again as long as its host runs, and whoever waits sets the limit."""
    while True:
        try:
            return await ask()
        except Exception as error:
            if exit_code_of(error) != TryLater.exit_code or not context.machine.is_running(context.cluster.directory):
                raise
            missing[:] = [str(error)]
        await trio.sleep(POLL_S)


async def status_now(context: Context) -> ClusterStatus | None:
    """What is known now; None while nothing answers yet."""
    try:
        return await context.cluster.status()
    except Exception as error:
        if exit_code_of(error) is None:
            raise
        return None


def why_off(node: NodePower, report: HostReport) -> str:
    """Why this node will not run by itself, with what brings it back; "" where it runs or is about to. A fault that ends by
    itself is waited for."""
    if node.power in _LOST:
        retry = f"; try again with: swarmtui start {node.name}" if node.power is Power.EXITED else ""
        return f"{node.name}: {node.text}{retry}"
    if node.power is Power.PAUSED and _lasting_faults(node, report, "pause"):
        return f"{node.name} is paused; resume it with: swarmtui resume {node.name}"
    return ""


def is_away(node: NodePower, report: HostReport) -> bool:
    """It is off, or a fault may keep it from the leader."""
    return bool(why_off(node, report) or _lasting_faults(node, report, "partition", "cut"))


def _why_away(node: NodePower, report: HostReport, now: float) -> str:
    """As `why_off`, for a node that is not ready while others are: it may be cut off from them."""
    cuts = _lasting_faults(node, report, "partition", "cut")
    if cuts and node.power is Power.RUNNING and not 0 <= now - node.since < START_S:
        return f"{node.name} is cut off ({cuts[-1].text}); reconnect it with: swarmtui heal"
    return why_off(node, report)


def _lasting_faults(node: NodePower, report: HostReport, *kinds: str) -> list[FaultReport]:
    return [
        fault for fault in report.faults if fault.until is None and fault.kind in kinds and node.name in fault.nodes
    ]


def _is_ready(node: NodeStatus) -> bool:
    """It answers, and the managers have it as ready: what is stored may be from before a power cut."""
    return node.status == "ready" and node.state in (*LIVE_MANAGER_STATES, "learner", "worker")


def _why_not_ready(node: NodeStatus, power: NodePower | None) -> str:
    if power is not None and power.power in OFF:
        return f"{power.power}, not ready" + (f" ({power.text})" if power.text else "")
    if node.state in ("paused", "stopped", "down", "unknown"):
        return f"{node.state}, not ready"
    return f"not ready ({node.status})"


async def summary(context: Context, outcome: Outcome, refused: int) -> str:
    """`shop is up: …`, which is said only if `up` succeeds. `refused` parts of the project were not applied."""
    status = await context.cluster.status()
    ready = sum(_is_ready(node) for node in status.nodes)
    running = counted(status.tasks.get("running", 0), "task")
    names = ", ".join(sorted({trouble.service for trouble in outcome.troubles}))
    if names:
        stands = f"{status.name} is running, but there are problems with {names}"
    elif refused:
        stands = f"{status.name} is running, but some changes were not applied"
    else:
        stands = f"{status.name} is running, but not on all nodes" if outcome.lost_nodes else f"{status.name} is up"
    leader = f"leader {status.leader}, " if status.quorum.voters > 1 else ""
    return f"{stands}: {leader}{ready} of {len(status.nodes)} nodes ready, {running} running"
