"""Polling and stall detection for commands that wait.

A wait fails after a period without progress, not after a fixed time, because a large service can take long to start.
While only the store can end it, it reads again when the store changes, and not at a fixed rate.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

import trio
from msgspec import Struct

from swarmtui.objects.causes import runs_step
from swarmtui.objects.health import enabled_health_check, health_timing, is_unhealthy
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN
from swarmtui.objects.slots.exits import unrequested_exit
from swarmtui.objects.slots.lifecycle import is_runnable, is_running
from swarmtui.objects.slots.outcomes import AttemptOutcome, task_outcome
from swarmtui.objects.specs import HealthConfig
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster

POLL_S = 0.1
BACKOFF = 1.2  # the factor by which the pause grows, up to POLL_S
IDLE_POLL_S = 0.5  # while the store is unchanged, for what only time or the host can show
STUCK_S = 5.0  # how long to wait for tasks that no node can run
SHORTEST_PAUSE_S = 0.005  # a time that is due can be missed by a rounding error
STALL_TIMEOUT_S = 60.0  # how long to wait without any progress
IMAGE_CHECK_S = 900.0  # time allowed for an image's built-in health check, whose settings are unknown


class NewExits:
    """Tells the exits during a wait from earlier ones, whose cause the command may just have fixed.

    An exit is earlier if the first poll has it, and it happened before the Unix time `since`. Times are compared only
    then, because the clock may be set back.
    """

    def __init__(self, since: float = math.inf) -> None:
        self._since = since
        self._earlier_ids: set[str] | None = None

    def observe(self, exit_times: Mapping[str, float]) -> set[str]:
        """Take a poll's exits, by task ID, and return the IDs of those that are not earlier."""
        if self._earlier_ids is None:
            self._earlier_ids = {task_id for task_id, time in exit_times.items() if time < self._since}
        return exit_times.keys() - self._earlier_ids


class ReadyTimer:
    """Measures for how long every poll has found the tasks ready. Unlike the wall clock, it cannot be set back."""

    def __init__(self) -> None:
        self._ready_since: float | None = None

    def observe(self, *, is_ready: bool) -> None:
        if not is_ready:
            self._ready_since = None
        elif self._ready_since is None:
            self._ready_since = trio.current_time()

    @property
    def is_ready(self) -> bool:
        return self._ready_since is not None

    @property
    def ready_s(self) -> float:
        return 0.0 if self._ready_since is None else trio.current_time() - self._ready_since


class _AwaitedChange(Struct, frozen=True):
    cluster: Cluster
    index: int
    limit_s: float


class Poller:
    """An endless `async for` loop that pauses between iterations and tracks when tasks last made progress.

    The first iteration runs at once. The pause grows from `first_pause_s` to POLL_S. `allows_slow_starts` makes a slow
    start count as progress (see `observe`), for as long as `slow_time_s` allows the task in its state.
    """

    def __init__(
        self,
        first_pause_s: float = POLL_S,
        *,
        allows_slow_starts: bool = True,
        slow_time_s: Callable[[Task], float] | None = None,
    ) -> None:
        self._slow_time_s = slow_time_s or max_time_in_state_s
        self._allows_slow_starts = allows_slow_starts
        self.progress_at = trio.current_time()  # when progress was last observed
        self._pause_s = first_pause_s
        self._has_polled = False
        self._awaited_change: _AwaitedChange | None = None
        self._last_snapshot: frozenset[Hashable] = frozenset()
        self._slow_until: dict[tuple[str, TaskState], float] = {}  # until when each task may stay in its state
        self._new_exits = NewExits()
        self._exit_ids_by_slot: defaultdict[str, set[str]] = defaultdict(set)  # of the new exits

    def __aiter__(self) -> Poller:
        return self

    async def __anext__(self) -> None:
        if self._has_polled:
            await self.pause()
        self._has_polled = True

    def expect_change(self, cluster: Cluster | None, index: int, due_s: float = math.inf) -> None:
        """Let the next pause last until the store changes after `index`, or for `due_s`. A swarm has no `cluster`."""
        if cluster is not None:
            self._awaited_change = _AwaitedChange(cluster, index, min(max(due_s, SHORTEST_PAUSE_S), IDLE_POLL_S))

    async def pause(self) -> None:
        change = self._awaited_change
        self._awaited_change = None
        with trio.move_on_after(change.limit_s if change else math.inf):
            await trio.sleep(self._pause_s)  # so that a busy cluster is not read after each of its changes
            if change is not None:
                with suppress(ExpectedError):  # the next poll meets it too
                    await change.cluster.wait_for_change(change.index)
        self._pause_s = min(BACKOFF * self._pause_s, POLL_S)

    def has_stalled(self, limit_s: float) -> bool:
        return trio.current_time() - self.progress_at >= limit_s

    def observe(self, tasks: Iterable[Task], *others: Hashable, is_one_shot_running: bool = False) -> None:
        """Record a poll's result. Any change counts as progress, except in a slot whose tasks keep exiting.

        `others` are further values whose change is progress, such as the leader's name. A slow start counts too: a
        health check or a monitor period that still has time left, or a step or one-shot service that still runs.
        """
        now = trio.current_time()
        tasks = self._without_failing_slots(list(tasks))
        snapshot = frozenset([*others, *((task.id, task.status.state, _pull_progress(task)) for task in tasks)])
        # A step has no time limit, and the time for its service's health checks begins only after it.
        in_steps = {task.service_id for task in tasks if runs_step(task.status) and is_runnable(task)}
        timed_tasks = (task for task in tasks if task.service_id not in in_steps)
        allowed_s = {(task.id, task.status.state): self._slow_time_s(task) for task in timed_tasks}
        self._slow_until = {key: self._slow_until.get(key, now + span_s) for key, span_s in allowed_s.items() if span_s}
        is_slow = is_one_shot_running or bool(in_steps) or any(now < until for until in self._slow_until.values())
        if snapshot != self._last_snapshot or (is_slow and self._allows_slow_starts):
            self._last_snapshot = snapshot
            self.progress_at = now

    def _without_failing_slots(self, tasks: Sequence[Task]) -> list[Task]:
        """Record the new exits, and drop the slots that keep exiting, whose restarts would look like progress."""
        exited = [task for task in tasks if unrequested_exit(task) is not None]
        new_ids = self._new_exits.observe({task.id: task.status.timestamp for task in exited})
        for task in exited:
            if task.id in new_ids:
                self._exit_ids_by_slot[task.name].add(task.id)
        failing = {name for name, ids in self._exit_ids_by_slot.items() if len(ids) >= EXITS_MIN}
        return [task for task in tasks if task.name not in failing]


def _pull_progress(task: Task) -> str:
    """Return the message of a task that is being prepared, which changes while its image is pulled."""
    return task.status.message if task.status.state is TaskState.PREPARING else ""


def max_time_in_state_s(task: Task) -> float:
    """Return how long the task may need to pass its health check or its monitor period, or 0 if it awaits neither."""
    if task.status.state is TaskState.STARTING:
        return _max_start_time_s(task)
    return task.monitor_s if is_running(task) and task_outcome(task) is AttemptOutcome.PENDING else 0.0


def _max_start_time_s(task: Task) -> float:
    """Return how long a starting task may wait for its health check to pass, or 0 if it has no check to wait for."""
    container = task.spec.container_spec
    if is_unhealthy(task) or task.desired_state is not TaskState.RUNNING:
        return 0.0
    health_check = container.healthcheck or HealthConfig()
    uses_image_check = task.spec.is_container and not health_check.test
    if enabled_health_check(container) is None and not uses_image_check:
        return 0.0
    check_s = health_timing(health_check).time_to_unhealthy_s
    return max(IMAGE_CHECK_S, check_s) if task.spec.is_container else check_s  # the image supplies the unset timings
