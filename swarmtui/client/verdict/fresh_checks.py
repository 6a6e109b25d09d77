"""Has the nodes run health checks now, because a recorded result may be older than the user's last edit."""

import math
from collections.abc import Iterable
from contextlib import suppress

import attrs
import trio

from swarmtui.client.errors import ClientError, Refused, TryAgain, Unknown
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.objects.causes import why_unhealthy
from swarmtui.objects.health import fails_health_check
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.notifier import Notifier
from swarmtui.wire.node_calls import Done
from swarmtui.wire.task_calls import CheckTask

CHECK_PAUSE_S = 1.0  # before a failed check is repeated
CHECKS_AT_ONCE_MAX = 2
HANGS_AFTER_S = 3.0
PASS_LASTS_S = 5.0  # while the wait goes on for another reason
NO_ANSWER = "its health check gets no answer"
RECHECK_S = 5.0  # how long `up` and `start` wait for the check of an unhealthy task


async def check_task(connections: NodeConnections, task: Task, max_age_s: float = 0.0) -> str:
    """Return why the task's check does not pass now, or "". A pass that is at most `max_age_s` old counts."""
    failure = "its node gave no answer"
    try:
        # Unlike a plain call, a stream may take as long as the check, and ends if the node stops responding.
        async for answer in connections.stream(task.node_id, CheckTask(task.id, max_age_s)):
            assert isinstance(answer, Done)
            failure = answer.refused
    except (TryAgain, Unknown) as error:
        return error.problem
    except Refused as error:
        if error.rule != "forbidden":
            raise
        # An observer may only read the last result.
        return why_unhealthy(task.status) if fails_health_check(task) else ""
    return failure


async def recheck_unhealthy(connections: NodeConnections, tasks: Iterable[Task]) -> bool:
    """Give the unhealthy ones of these tasks a chance to pass. Return whether there are any."""
    unhealthy = [task for task in tasks if is_runnable(task) and fails_health_check(task)]

    async def recheck(task: Task) -> None:
        with trio.move_on_after(RECHECK_S), suppress(ClientError):  # the recorded result then stands
            await check_task(connections, task)

    async with open_unwrapping_nursery() as nursery:
        for task in unhealthy:
            nursery.start_soon(recheck, task)
    return bool(unhealthy)


@attrs.define
class _Check:
    """The state of one task's check. The times are on trio's clock."""

    counts_from: float = math.inf  # a periodic check that began after this need not be repeated
    scope: trio.CancelScope = attrs.Factory(trio.CancelScope)
    failure: str | None = None  # the latest result: "" for a pass, and None before the first
    ended_at: float = 0.0
    is_pending: bool = True  # it runs, or waits for its turn
    running_since: float = math.inf


class RepeatedChecks:
    """Checks some tasks, a few at a time, because their checks may share a database or the machine's cores.

    A failed check is repeated. One that has passed is repeated only by `renew_old_passes`.
    """

    def __init__(self, connections: NodeConnections, nursery: trio.Nursery) -> None:
        self.first_turn_at = math.inf  # when the first check of the first round began
        self.last_turn_at = -math.inf  # and when its last one did
        self._connections = connections
        self._nursery = nursery
        self._checks: dict[str, _Check] = {}  # by task ID
        self._tasks: dict[str, Task] = {}
        self._first_ids: set[str] | None = None  # those of the first round that have yet to begin
        self._turns = trio.Semaphore(CHECKS_AT_ONCE_MAX)
        self._answered = Notifier()

    @property
    def failures(self) -> dict[str, str]:
        """The latest result of each task, with "" for a pass. A pass does not count while it is being renewed."""
        known = {task_id: check for task_id, check in self._checks.items() if check.failure or not check.is_pending}
        return {task_id: check.failure or "" for task_id, check in known.items()}

    def final_failures(self) -> dict[str, str]:
        """Return the results at the timeout. A check that hangs has failed, and one that has not begun has none."""
        results = {}
        for task_id, check in self._checks.items():
            running_s = trio.current_time() - check.running_since
            if check.failure is None:
                if running_s >= 0:
                    results[task_id] = NO_ANSWER
            else:
                results[task_id] = check.failure or (NO_ANSWER if running_s >= HANGS_AFTER_S else "")
        return results

    @property
    def has_first_turns_left(self) -> bool:
        return bool(self._first_ids)

    def follow(self, tasks: Iterable[Task], counts_from: float) -> None:
        """From now on, check exactly these tasks. A pass counts if its check began after `counts_from`."""
        self._tasks = {task.id: task for task in tasks}
        if self._first_ids is None:
            self._first_ids = set(self._tasks)
        self._first_ids &= self._tasks.keys()
        for task_id in self._checks.keys() - self._tasks.keys():
            self._checks.pop(task_id).scope.cancel()
        for task in self._tasks.values():
            if task.id not in self._checks:
                self._checks[task.id] = _Check(counts_from)
                self._nursery.start_soon(self._check_until_passed, task, self._checks[task.id])

    def renew_old_passes(self) -> None:
        for task_id, check in self._checks.items():
            if not check.is_pending and trio.current_time() - check.ended_at >= PASS_LASTS_S:
                check.is_pending = True
                check.scope = trio.CancelScope()
                self._nursery.start_soon(self._check_until_passed, self._tasks[task_id], check)

    async def wait_for_first_answers(self) -> None:
        while self.has_unanswered:
            await self._answered.wait()

    @property
    def has_unanswered(self) -> bool:
        return any(check.failure is None for check in self._checks.values())

    async def _check_until_passed(self, task: Task, check: _Check) -> None:
        with check.scope:
            while True:
                await self._check_in_turn(task, check)
                self._answered.notify()
                if not check.failure:
                    check.is_pending = False
                    return
                await trio.sleep(CHECK_PAUSE_S)

    async def _check_in_turn(self, task: Task, check: _Check) -> None:
        """A check that hangs gives up its turn, so that it does not keep the others from running."""
        has_ended = trio.Event()

        async def hold_turn(*, task_status: trio.TaskStatus[None]) -> None:
            async with self._turns:
                task_status.started()
                with trio.move_on_after(HANGS_AFTER_S):
                    await has_ended.wait()

        async with open_unwrapping_nursery() as nursery:
            await nursery.start(hold_turn)
            check.running_since = trio.current_time()
            if self._first_ids and task.id in self._first_ids:
                self._first_ids.remove(task.id)
                self.first_turn_at = min(self.first_turn_at, check.running_since)
                self.last_turn_at = check.running_since
            max_age_s = max(0.0, trio.current_time() - check.counts_from)
            check.counts_from = math.inf  # a repetition must run
            check.failure = await check_task(self._connections, task, max_age_s)
            check.running_since = math.inf
            check.ended_at = trio.current_time()
            has_ended.set()
