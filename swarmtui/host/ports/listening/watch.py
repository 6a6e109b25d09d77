"""Follows the ports of all running tasks, for forwarding and for the host's report.

All processes share one poll, and each container has its own, so that a slow engine delays nothing else. A poll through
the engine's exec is slow, so it is made only when something waits for the answer.
"""

import math
import time
from collections.abc import Callable, Container, Iterable
from functools import partial
from pathlib import Path

import trio
from msgspec import Struct, field

from swarmtui.health.ports.history import TaskFacts, TaskHistory
from swarmtui.health.ports.memory import PortEvaluator, PortMemory
from swarmtui.health.ports.troubles import declared_ports, must_listen
from swarmtui.health.ports.verdict import NO_ALARM
from swarmtui.host.feed import ManagerView
from swarmtui.host.poller import RECENT_S, Poller
from swarmtui.host.ports.listening import tcp_probe
from swarmtui.host.ports.listening.container_sockets import ContainerSockets
from swarmtui.host.ports.listening.process_sockets import ProcessSockets
from swarmtui.host.ports.targets import PortTarget, is_usable
from swarmtui.objects.addresses import slot_port
from swarmtui.objects.health import is_paused, is_running_but_not_healthy
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.platforms import sock_diag
from swarmtui.util.notifier import Notifier
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import PortNote, Power, SilentPort, TaskPorts

POLL_INTERVAL_S = 2.0
PORTABLE_POLL_INTERVAL_S = 10.0  # without `sock_diag`, each poll scans all processes
NEW_CONTAINER_INTERVAL_S = 0.1  # until it listens
TASK_BATCH_S = 0.02  # changes of tasks within this time are handled together
REPORTED_AGE_MAX_S = 5.0  # of a container's tables in a report, while its counters show no change
EXEC_NOTE_S = 30.0  # a note starts no exec, so nothing would show that its port is back. It expires instead.


class _Watched(Struct):
    evaluator: PortEvaluator
    reported_at: float  # when its node last reported its state, on trio's clock
    poller: Poller
    container: ContainerSockets | None = None
    scope: trio.CancelScope = field(default_factory=trio.CancelScope)  # of a container's polls
    recheck: trio.Event | None = None  # the end of the first poll to begin after a caller was dropped or held
    probe: trio.CancelScope | None = None  # of its TCP probe, once it has begun; cancelled when it is over

    @property
    def history(self) -> TaskHistory:
        return self.evaluator.history

    @property
    def is_suspected(self) -> bool:
        return self.recheck is not None and not self.recheck.is_set()

    @property
    def notes(self) -> tuple[PortNote, ...]:
        has_expired = self.needs_exec and trio.current_time() >= self.history.polled_at + EXEC_NOTE_S
        return () if has_expired else self.evaluator.notes

    @property
    def is_settled(self) -> bool:
        """Whether nothing is wrong, and it is not expected to open a port."""
        summary = self.evaluator.summary
        is_awaited = is_running(self.history.task) and (summary is None or summary.is_awaited)
        may_have_turned_away = any(port.turned_away_at > self.history.polled_at for port in self.history.declared)
        return self.evaluator.verdict == NO_ALARM and not is_awaited and not may_have_turned_away

    @property
    def needs_exec(self) -> bool:
        return self.container is not None and self.container.needs_exec

    @property
    def is_costly_and_settled(self) -> bool:
        return self.needs_exec and self.is_settled

    def end_probe(self) -> None:
        if self.probe:
            self.probe.cancel()


class ListenerWatch:
    """`directory` is the cluster's. `view` returns the known tasks, and `power` a node's state.

    `node_started_at` returns when a node's present process began, on trio's clock.
    """

    def __init__(
        self,
        directory: Path,
        view: Callable[[], ManagerView],
        power: Callable[[str], Power | None],
        node_started_at: Callable[[str], float] = lambda node_id: -math.inf,
    ) -> None:
        self._directory = directory
        self._view = view
        self._power = power
        self._node_started_at = node_started_at
        self._nursery: trio.Nursery | None = None
        self._on_verdict: Callable[[], None] = lambda: None
        self._watched: dict[str, _Watched] = {}  # by task ID
        self._tasks_changed = Notifier()
        self._has_new_records = True
        self._processes = ProcessSockets()
        self._process_poller = Poller()
        self._memories: dict[str, PortMemory] = {}  # by service ID

    # ------------------------------------------------------------------------------------------------------------ tasks

    async def run(self, on_change: Callable[[], None]) -> None:
        """Follow the tasks until cancelled, and call `on_change` when the report changes. Can be restarted."""
        self._on_verdict = on_change
        self._has_new_records = True
        try:
            async with trio.open_nursery() as self._nursery:
                self._nursery.start_soon(self._process_poller.run, self._poll_processes)
                while True:
                    self._update_tasks()
                    await self._tasks_changed.wait()
                    await trio.sleep(TASK_BATCH_S)
        finally:
            self._nursery = None
            self._watched = {}

    def on_change(self) -> None:
        """React to a change of the tasks, or of a node's power state."""
        self._has_new_records = True
        self._tasks_changed.notify()

    def _update_tasks(self) -> None:
        if self._nursery is None or not self._has_new_records:
            return
        self._has_new_records = False
        tasks = {task.id: task for task in self._view().tasks.with_ports if _has_program(task)}
        for task_id in self._watched.keys() - tasks.keys():
            ended = self._watched.pop(task_id)
            ended.scope.cancel()
            ended.end_probe()
            ended.evaluator.outages.close_all(trio.current_time(), time.time())
        self._update_memories()
        for task in tasks.values():
            if watched := self._watched.get(task.id):
                if task.status.timestamp != watched.history.task.status.timestamp:
                    watched.reported_at = _reported_at(task)
                watched.history.update(task, trio.current_time())
            elif declared_ports(task):
                self._watched[task.id] = self._begin_watching(task, self._nursery)

    def _update_memories(self) -> None:
        for service_id, memory in list(self._memories.items()):
            service = self._view().services.get(service_id)
            if service is None or not (service.spec.endpoint_spec.ports or slot_port(service.spec.task_template, 1)):
                del self._memories[service_id]
            elif service.stopped:
                memory.note_stopped()

    def _begin_watching(self, task: Task, nursery: trio.Nursery) -> _Watched:
        memory = self._memories.setdefault(task.service_id, PortMemory())
        evaluator = memory.begin_task(task, trio.current_time(), time.time())
        if task.spec.is_container:
            container = ContainerSockets(self._directory, task.status.container_id, declared_ports(task))
            watched = _Watched(evaluator, _reported_at(task), Poller(), container)
            nursery.start_soon(self._follow_container, watched, container)
        else:
            watched = _Watched(evaluator, _reported_at(task), self._process_poller)
            self._process_poller.request()
        return watched

    def _is_active(self, watched: _Watched) -> bool:
        """Whether the task can answer. If the user has paused it, or its node is down, that is the problem."""
        task = watched.history.task
        if watched.reported_at < self._node_started_at(task.node_id):
            return False  # it died with its node, but its record says so only once there is a quorum
        return is_usable(self._power(task.node_id)) and not is_paused(task)

    # ------------------------------------------------------------------------------------------------------------ polls

    async def _poll_processes(self, is_requested: bool) -> float:
        processes = [watched for watched in self._watched.values() if watched.container is None]
        if not processes:
            return math.inf
        histories = [watched.history for watched in processes]
        began = trio.current_time()  # the listeners are read first, so a slow poll says nothing about a later time
        all_facts = await run_in_thread(self._processes.read, histories, began)
        for watched, facts in zip(processes, all_facts, strict=True):
            self._observe(watched, facts or self._facts_from_probe(watched), began)
        return POLL_INTERVAL_S if sock_diag.is_available() else PORTABLE_POLL_INTERVAL_S

    async def _follow_container(self, watched: _Watched, container: ContainerSockets) -> None:
        with watched.scope:
            await watched.poller.run(partial(self._poll_container, watched, container))

    async def _poll_container(self, watched: _Watched, container: ContainerSockets, is_requested: bool) -> float:
        age_max_s = REPORTED_AGE_MAX_S if is_requested else math.inf
        if watched.is_suspected or not watched.is_settled or watched.evaluator.outages.has_outage:
            age_max_s = RECENT_S
        facts = await container.read(may_exec=is_requested, age_max_s=age_max_s)
        if container.is_unreadable:
            facts = self._facts_from_probe(watched)
        if is_requested or not container.needs_exec:
            self._observe(watched, facts, trio.current_time())
        if container.needs_exec:
            return math.inf
        summary = watched.evaluator.summary
        is_awaited = is_running(watched.history.task) and summary and summary.is_awaited
        return NEW_CONTAINER_INTERVAL_S if is_awaited else POLL_INTERVAL_S

    def _facts_from_probe(self, watched: _Watched) -> TaskFacts | None:
        """Return that the task's ports are closed until it has accepted a test connection, and from then on None."""
        history = watched.history
        is_expected = history.has_time_at(trio.current_time()) or must_listen(history.task)
        has_opened = any(port.has_opened for port in history.main_ports)
        if not is_expected or has_opened or _has_passed_check(history.task):
            watched.end_probe()
            return None
        if watched.probe is None and self._nursery is not None and history.task.id in self._watched:
            watched.probe = trio.CancelScope()
            self._nursery.start_soon(_probe, history.task, watched.probe, watched.poller)
        return TaskFacts() if watched.probe and not watched.probe.cancel_called else None

    def _observe(self, watched: _Watched, facts: TaskFacts | None, read_at: float) -> None:
        if watched.history.task.id not in self._watched:  # it has ended during the poll
            return
        wall_time = time.time() - (trio.current_time() - read_at)
        if watched.evaluator.observe(facts, read_at, wall_time, is_active=self._is_active(watched)):
            self._on_verdict()

    # ------------------------------------------------------------------------------------------------------- the report

    async def refresh(self, *, reads_all: bool = False) -> None:
        """Poll all tasks again. A settled one that needs an exec is polled only with `reads_all`."""
        self._update_tasks()
        worth_polling = [watched for watched in self._active() if reads_all or not watched.is_costly_and_settled]
        await _wait_for_all([watched.poller.request_for_report() for watched in worth_polling])

    @property
    def is_outdated(self) -> bool:
        """Whether `refresh` has asked for a poll that the report still lacks."""
        return any(watched.poller.is_outdated for watched in self._active())

    def _active(self) -> Iterable[_Watched]:
        return filter(self._is_active, self._watched.values())

    def task_ports(self) -> tuple[TaskPorts, ...]:
        return tuple(watched.evaluator.summary for watched in self._watched.values() if watched.evaluator.summary)

    def silent_ports(self, frozen_ids: Container[str] = ()) -> tuple[SilentPort, ...]:
        """Return the first port of each service that does not answer, unless the task is known to be frozen."""
        by_service: dict[str, SilentPort] = {}
        for watched in self._active():
            silent = watched.evaluator.verdict.silent
            if silent and watched.history.task.id not in frozen_ids:
                by_service.setdefault(silent.service, silent)
        return tuple(by_service.values())

    def notes(self, frozen_ids: Container[str] = ()) -> tuple[PortNote, ...]:
        unfrozen = (watched for watched in self._active() if watched.history.task.id not in frozen_ids)
        return tuple(note for watched in unfrozen for note in watched.notes)

    def undecided_services(self) -> set[str]:
        """Name the services of which it will soon be known whether they answer."""
        undecided = (
            watched for watched in self._active() if watched.evaluator.verdict.is_undecided or _is_outdated(watched)
        )
        return {watched.history.task.service_name for watched in undecided}

    def why_turning_away(self, target: PortTarget) -> SilentPort | None:
        watched = self._watched.get(target.task.id)
        ports = watched.evaluator.verdict.turning_away if watched and self._is_active(watched) else ()
        return next((silent for silent in ports if silent.port == target.program_port), None)

    # ------------------------------------------------------------------------------------------------------- forwarding

    def _find(self, target: PortTarget) -> _Watched | None:
        self._update_tasks()
        watched = self._watched.get(target.task.id)
        return watched if watched and target.program_port in watched.history.ports else None

    async def select_ready(self, targets: list[PortTarget]) -> list[PortTarget]:
        """Return the targets that may be dialled now. If there is none, poll again first."""
        unready = [target for target in targets if not self._is_ready(target)]
        if not unready:
            return targets
        has_polled = len(unready) == len(targets)
        if has_polled:
            await self.recheck(unready)
        for watched in map(self._find, unready):
            if watched and not watched.poller.is_recent:
                watched.poller.request()
        ready = [target for target in targets if self._is_ready(target, has_polled=has_polled)]
        return ready or list(filter(self._may_forward_by_nat, targets))

    def _may_forward_by_nat(self, target: PortTarget) -> bool:
        watched = self._find(target)
        memory = self._memories.get(target.task.service_id)
        if watched is None or memory is None or memory.has_listened_on(target.program_port):
            return False
        return watched.evaluator.may_forward_by_nat

    def _is_ready(self, target: PortTarget, *, has_polled: bool = False) -> bool:
        """A closed port of a process refuses a connection, which does no harm. An engine accepts and then drops it."""
        task = target.task
        if not task.spec.is_container:
            return True
        watched = self._find(target)
        if watched is None:
            return bool(task.status.container_id)
        if watched.history.is_unknown:
            return True
        port = watched.history.ports[target.program_port]
        if port.was_reachable:
            return port.may_accept and (has_polled or not watched.is_suspected)
        return port.may_accept or _has_passed_check(task)

    def may_listen(self, target: PortTarget) -> bool:
        """Whether the task listens on one of its ports, or that cannot be told. If not, ask for another poll."""
        task = target.task
        if not task.spec.is_container and sock_diag.is_available():
            return any(sock_diag.listeners(port) for port in {target.port, *declared_ports(task)})
        watched = self._find(target)
        if watched is None:  # a process is watched only once it has passed its check
            return not task.spec.is_container or bool(task.status.container_id)
        summary = watched.evaluator.summary
        if _has_passed_check(task) or (summary is not None and summary.missing is None):
            return True
        watched.poller.request()
        return False

    def is_known_closed(self, target: PortTarget) -> bool:
        """Whether the target is a container that had no listener on its port at the last poll."""
        watched = self._find(target) if target.task.spec.is_container else None
        if watched is None or watched.evaluator.summary is None or watched.history.is_unknown:
            return False
        return not watched.history.ports[target.program_port].is_listening

    def is_new(self, target: PortTarget) -> bool:
        watched = self._find(target)
        return watched is None or watched.history.is_new

    def note_reply(self, target: PortTarget) -> None:
        """Record that a port has sent data although it was known to be closed."""
        if watched := self._find(target):
            port = watched.history.ports[target.program_port]
            port.replies_without_listener = not port.was_reachable
            port.note_served()
            watched.poller.request()

    def note_served(self, target: PortTarget) -> None:
        """Record that a connection has ended on which the port had replied."""
        if watched := self._find(target):
            watched.history.ports[target.program_port].note_served()

    def note_unanswered(self, targets: Iterable[PortTarget]) -> None:
        """Record that a caller got nothing from these targets. The next poll tells whether it was turned away."""
        for target in targets:
            if watched := self._find(target):
                watched.history.ports[target.program_port].turned_away_at = trio.current_time()

    async def recheck(self, targets: Iterable[PortTarget]) -> None:
        """Poll these targets again, and send no caller to a container among them meanwhile."""
        polls = []
        for watched in filter(None, map(self._find, targets)):
            watched.recheck = watched.poller.request()
            polls.append(watched.recheck)
        await _wait_for_all(polls)


async def _wait_for_all(polls: list[trio.Event]) -> None:
    for poll in dict.fromkeys(polls):
        await poll.wait()


async def _probe(task: Task, scope: trio.CancelScope, poller: Poller) -> None:
    with scope:
        await tcp_probe.wait_until_accepted(task)
    scope.cancel()
    poller.request()


def _is_outdated(watched: _Watched) -> bool:
    """Whether the verdict depends on a poll that has not ended yet."""
    if watched.poller.is_outdated:
        return True
    if watched.is_settled:
        return False
    if watched.evaluator.summary is None and watched.history.inherited_alarm:
        return True
    return watched.needs_exec and not watched.poller.is_recent


def _reported_at(task: Task) -> float:
    """Convert the time of a new status to trio's clock, so that a later jump of the wall clock does not matter."""
    return trio.current_time() - (time.time() - task.status.timestamp)


def _has_program(task: Task) -> bool:
    """Whether the task's program runs, and is not being stopped. A container gets callers while it is starting."""
    if not task.spec.is_container:
        return is_running(task)
    return bool(task.status.container_id) and (is_running(task) or is_running_but_not_healthy(task))


def _has_passed_check(task: Task) -> bool:
    return bool(task.status.health) and not is_running_but_not_healthy(task)
