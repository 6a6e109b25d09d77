"""Follows the ports of all running tasks, for forwarding and for the host's report.

All processes share one look, and each container has its own, so that a slow engine delays nothing else. A look through
the engine's exec is slow, so it is made only when something waits for the answer.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Container, Iterable
from functools import partial
from pathlib import Path

import trio
from msgspec import Struct, field

from swarmtui.health.port_history import TaskFacts, TaskHistory
from swarmtui.health.port_verdict import NO_ALARM, PortVerdict, judge_ports, summarize_ports
from swarmtui.health.ports import declared_ports, must_listen
from swarmtui.host.feed import ManagerView
from swarmtui.host.looks import RECENT_S, Looks
from swarmtui.host.ports.listening import last_resort
from swarmtui.host.ports.listening.container_sockets import ContainerSockets
from swarmtui.host.ports.listening.process_sockets import ProcessSockets
from swarmtui.host.ports.targets import PortTarget, is_running_but_not_healthy, is_usable
from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.platforms import sock_diag
from swarmtui.util.notifier import Notifier
from swarmtui.util.threads import run_in_thread
from swarmtui.wire.host_calls import Power, SilentPort, TaskPorts

LOOK_INTERVAL_S = 2.0
PORTABLE_LOOK_INTERVAL_S = 10.0  # without `sock_diag`, each look scans all processes
NEW_CONTAINER_INTERVAL_S = 0.1  # until it listens
TASK_BATCH_S = 0.02  # changes of tasks within this time are handled together

_Program = tuple[object, ...]  # what a task's successors have in common with it, unless their command or ports change


class _Watched(Struct):
    history: TaskHistory
    looks: Looks
    container: ContainerSockets | None = None
    scope: trio.CancelScope = field(default_factory=trio.CancelScope)  # of a container's looks
    verdict: PortVerdict = NO_ALARM
    summary: TaskPorts | None = None
    is_doubted: bool = False  # a caller was dropped or held, and no look has followed yet
    test: trio.CancelScope | None = None  # of the last resort, once it has begun; cancelled when it is over

    @property
    def program(self) -> _Program:
        task = self.history.task
        return task.service_id, task.spec.container_spec.args, task.ports

    @property
    def is_settled(self) -> bool:
        """Whether nothing is wrong, and it is not expected to open a port."""
        is_awaited = is_running(self.history.task) and (self.summary is None or self.summary.is_awaited)
        may_have_turned_away = any(port.turned_away_at > self.history.looked_at for port in self.history.declared)
        return self.verdict == NO_ALARM and not is_awaited and not may_have_turned_away

    @property
    def is_recent(self) -> bool:
        return trio.current_time() < self.history.looked_at + RECENT_S

    @property
    def needs_exec(self) -> bool:
        return self.container is not None and self.container.needs_exec

    def end_test(self) -> None:
        if self.test:
            self.test.cancel()


class ListenerWatch:
    """`directory` is the cluster's. `view` returns the known tasks, and `power` a node's state."""

    def __init__(self, directory: Path, view: Callable[[], ManagerView], power: Callable[[str], Power | None]) -> None:
        self._directory = directory
        self._view = view
        self._power = power
        self._nursery: trio.Nursery | None = None
        self._on_verdict: Callable[[], None] = lambda: None
        self._watched: dict[str, _Watched] = {}  # by task ID
        self._tasks_changed = Notifier()
        self._has_new_records = True
        self._processes = ProcessSockets()
        self._process_looks = Looks()
        self._programs_that_listened: set[_Program] = set()
        # The port that the next task of each must open, or 0 for any. It includes those that have no task at present.
        self._silent_programs: dict[_Program, int] = {}

    # ------------------------------------------------------------------------------------------------------------ tasks

    async def run(self, on_change: Callable[[], None]) -> None:
        """Follow the tasks until cancelled, and call `on_change` when the report changes. Can be restarted."""
        self._on_verdict = on_change
        self._has_new_records = True
        try:
            async with trio.open_nursery() as self._nursery:
                self._nursery.start_soon(self._process_looks.run, self._look_at_processes)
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
        tasks = {task.id: task for task in self._view().tasks.values() if _has_program(task)}
        for task_id in self._watched.keys() - tasks.keys():
            ended = self._watched.pop(task_id)
            ended.scope.cancel()
            ended.end_test()
        for task in tasks.values():
            if task.id in self._watched:
                self._watched[task.id].history.update(task, trio.current_time())
            elif declared_ports(task):
                self._watched[task.id] = self._begin_watching(task, self._nursery)

    def _begin_watching(self, task: Task, nursery: trio.Nursery) -> _Watched:
        history = TaskHistory(task, trio.current_time())
        if task.spec.is_container:
            container = ContainerSockets(self._directory, task.status.container_id, list(history.ports))
            watched = _Watched(history, Looks(), container)
            nursery.start_soon(self._follow_container, watched, container)
        else:
            watched = _Watched(history, self._process_looks)
            self._process_looks.request()
        history.follows_silent_task = watched.program in self._silent_programs
        history.inherited_port = self._silent_programs.get(watched.program, 0)
        return watched

    def _is_active(self, watched: _Watched) -> bool:
        """Whether the task can answer. If the user has paused it, or its node is down, that is the problem."""
        task = watched.history.task
        return is_usable(self._power(task.node_id)) and not is_paused(task)

    # ------------------------------------------------------------------------------------------------------------ looks

    async def _look_at_processes(self, is_requested: bool) -> float:
        processes = [watched for watched in self._watched.values() if watched.container is None]
        if not processes:
            return math.inf
        histories = [watched.history for watched in processes]
        all_facts = await run_in_thread(self._processes.read, histories, trio.current_time())
        for watched, facts in zip(processes, all_facts, strict=True):
            self._observe(watched, facts or self._use_last_resort(watched))
        return LOOK_INTERVAL_S if sock_diag.is_available() else PORTABLE_LOOK_INTERVAL_S

    async def _follow_container(self, watched: _Watched, container: ContainerSockets) -> None:
        with watched.scope:
            await watched.looks.run(partial(self._look_at_container, watched, container))

    async def _look_at_container(self, watched: _Watched, container: ContainerSockets, is_requested: bool) -> float:
        age_max_s = RECENT_S if watched.is_doubted or not watched.is_settled else math.inf
        facts = await container.read(may_exec=is_requested, age_max_s=age_max_s)
        if container.is_unreadable:
            facts = self._use_last_resort(watched)
        if is_requested or not container.needs_exec:
            self._observe(watched, facts)
        if container.needs_exec:
            return math.inf
        is_awaited = is_running(watched.history.task) and watched.summary and watched.summary.is_awaited
        return NEW_CONTAINER_INTERVAL_S if is_awaited else LOOK_INTERVAL_S

    def _use_last_resort(self, watched: _Watched) -> TaskFacts | None:
        """Return that the task's ports are closed until it has accepted a test connection, and from then on None."""
        history = watched.history
        is_expected = history.has_time_at(trio.current_time()) or must_listen(history.task)
        has_opened = any(port.has_opened for port in history.main_ports)
        if not is_expected or has_opened or _has_passed_check(history.task):
            watched.end_test()
            return None
        if watched.test is None and self._nursery is not None and history.task.id in self._watched:
            watched.test = trio.CancelScope()
            self._nursery.start_soon(_test, history.task, watched.test, watched.looks)
        return TaskFacts() if watched.test and not watched.test.cancel_called else None

    def _observe(self, watched: _Watched, facts: TaskFacts | None) -> None:
        history = watched.history
        history.observe(facts, trio.current_time())
        watched.is_doubted = False
        if any(port.is_open for port in history.declared):
            self._programs_that_listened.add(watched.program)
        history.program_has_listened = watched.program in self._programs_that_listened
        self._judge(watched)

    def _judge(self, watched: _Watched) -> None:
        is_judged = self._is_active(watched) and watched.history.task.id in self._watched
        verdict = judge_ports(watched.history) if is_judged else NO_ALARM
        if verdict.silent and not verdict.silent.holder:
            self._silent_programs[watched.program] = watched.history.port_for_successor
        elif is_judged and is_running(watched.history.task):
            self._silent_programs.pop(watched.program, None)
        summary = summarize_ports(watched.history)
        if verdict != watched.verdict or summary != watched.summary:
            watched.verdict = verdict
            watched.summary = summary
            self._on_verdict()

    # ------------------------------------------------------------------------------------------------------- the report

    async def refresh(self) -> None:
        """Look at all tasks again."""
        self._update_tasks()
        worth_a_look = [watched for watched in self._active() if not (watched.needs_exec and watched.is_settled)]
        await _wait_for_all([watched.looks.request_for_report() for watched in worth_a_look])

    @property
    def is_outdated(self) -> bool:
        """Whether `refresh` has asked for a look that the report still lacks."""
        return any(watched.looks.is_outdated for watched in self._active())

    def _active(self) -> Iterable[_Watched]:
        return filter(self._is_active, self._watched.values())

    def task_ports(self) -> tuple[TaskPorts, ...]:
        return tuple(watched.summary for watched in self._watched.values() if watched.summary)

    def silent_ports(self, frozen_ids: Container[str] = ()) -> tuple[SilentPort, ...]:
        """Return the first port of each service that does not answer, unless the task is known to be frozen."""
        by_service: dict[str, SilentPort] = {}
        for watched in self._active():
            silent = watched.verdict.silent
            if silent and watched.history.task.id not in frozen_ids:
                by_service.setdefault(silent.service, silent)
        return tuple(by_service.values())

    def undecided_services(self) -> set[str]:
        """Name the services of which it will soon be known whether they answer."""
        undecided = (watched for watched in self._active() if watched.verdict.is_undecided or _is_outdated(watched))
        return {watched.history.task.service_name for watched in undecided}

    def why_turning_away(self, target: PortTarget) -> SilentPort | None:
        watched = self._watched.get(target.task.id)
        ports = watched.verdict.turning_away if watched else ()
        return next((silent for silent in ports if silent.port == target.program_port), None)

    # ------------------------------------------------------------------------------------------------------- forwarding

    def _find(self, target: PortTarget) -> _Watched | None:
        self._update_tasks()
        watched = self._watched.get(target.task.id)
        return watched if watched and target.program_port in watched.history.ports else None

    async def select_ready(self, targets: list[PortTarget]) -> list[PortTarget]:
        """Return the targets that may be dialled now. If there is none, look again first."""
        unready = [target for target in targets if not self._is_ready(target)]
        if not unready:
            return targets
        has_looked = len(unready) == len(targets)
        if has_looked:
            await self.look_again(unready)
        for watched in map(self._find, unready):
            if watched and not watched.is_recent:
                watched.looks.request()
        return [target for target in targets if self._is_ready(target, has_looked=has_looked)]

    def _is_ready(self, target: PortTarget, *, has_looked: bool = False) -> bool:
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
            return port.is_listening and (has_looked or not watched.is_doubted)
        return port.is_listening or _has_passed_check(task)

    def is_known_closed(self, target: PortTarget) -> bool:
        """Whether the target is a container that had no listener on its port at the last look."""
        watched = self._find(target) if target.task.spec.is_container else None
        if watched is None or watched.summary is None or watched.history.is_unknown:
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
            watched.looks.request()

    def note_unanswered(self, targets: Iterable[PortTarget]) -> None:
        """Record that a caller got nothing from these targets. The next look tells whether it was turned away."""
        for target in targets:
            if watched := self._find(target):
                watched.history.ports[target.program_port].turned_away_at = trio.current_time()

    async def look_again(self, targets: Iterable[PortTarget]) -> None:
        """Look at these targets, and send no caller to a container among them meanwhile."""
        in_doubt = [watched for watched in map(self._find, targets) if watched]
        for watched in in_doubt:
            watched.is_doubted = True
        await _wait_for_all([watched.looks.request() for watched in in_doubt])


async def _wait_for_all(looks: list[trio.Event]) -> None:
    for look in dict.fromkeys(looks):
        await look.wait()


async def _test(task: Task, scope: trio.CancelScope, looks: Looks) -> None:
    with scope:
        await last_resort.wait_until_accepted(task)
    scope.cancel()
    looks.request()


def _is_outdated(watched: _Watched) -> bool:
    """Whether the verdict depends on a look that has not ended yet."""
    if watched.looks.is_outdated:
        return True
    if watched.is_settled:
        return False
    if watched.summary is None and watched.history.follows_silent_task:
        return True
    return watched.needs_exec and not watched.is_recent


def _has_program(task: Task) -> bool:
    """Whether the task's program runs, and is not being stopped. A container gets callers while it is starting."""
    if not task.spec.is_container:
        return is_running(task)
    return bool(task.status.container_id) and (is_running(task) or is_running_but_not_healthy(task))


def _has_passed_check(task: Task) -> bool:
    return bool(task.status.health) and not is_running_but_not_healthy(task)
