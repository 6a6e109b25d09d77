"""Asks a node's engine why an ended task's container has ended. The managers record only its exit code.

The response also has the container's variables and the output of its checks. Both may hold credentials, so they are
never decoded, and nothing of them is kept.
"""

import re
import signal
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress

import trio
from msgspec import Raw, Struct, field, structs

from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.docker_swarm.failover import Failover
from swarmtui.docker_swarm.fields import parse_time
from swarmtui.engine.oom_events import OOM_EVENT_TIMEOUT_S, is_oom_event, oom_event_filter
from swarmtui.health.swarm_migration import disables_health_check
from swarmtui.objects.health import HealthTiming
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskCause, TaskState
from swarmtui.util.exception_groups import open_unwrapping_nursery

INSPECT_LIMIT_S = 15.0  # includes a login on a slow link
QUICK_INSPECT_LIMIT_S = 2.0  # for a command whose result does not depend on the answers
TASKS_PER_SERVICE_MAX = 10
KILLED = 128 + signal.SIGKILL
COMMAND_NOT_FOUND = 127  # the exit code of a shell
NO_EXIT_CODE = -1  # Docker's, for a check that could not start or has timed out
# Docker's own output for a check whose program is given by its name, or by its path.
_PROGRAM_NOT_FOUND = re.compile(rb"executable file not found|exec: .*: stat .*: no such file or directory")


class FailedCheck(Struct, frozen=True):
    """The run of a health check after which Docker has stopped the container. `exit_code` is None if it had none."""

    exit_code: int | None = None
    lacks_program: bool = False


class ContainerEnd(Struct, frozen=True):
    """What the engine behind `context` knows about a container that has ended."""

    context: str
    ran_out_of_memory: bool = False
    failed_check: FailedCheck | None = None


class _CheckRun(Struct, frozen=True, rename="pascal"):
    exit_code: int = NO_EXIT_CODE
    output: Raw = Raw()


class _Health(Struct, frozen=True, rename="pascal"):
    failing_streak: int = 0
    log: list[_CheckRun] | None = None  # the last five runs, oldest first


class _State(Struct, frozen=True, rename="pascal"):
    health: _Health | None = None
    oom_killed: bool = field(default=False, name="OOMKilled")
    finished_at: str = ""


class _Check(Struct, frozen=True, rename="pascal"):
    retries: int = 0


class _Config(Struct, frozen=True, rename="pascal"):
    healthcheck: _Check | None = None  # the service's check, merged with the image's


class _Container(Struct, frozen=True, rename="pascal"):
    state: _State
    config: _Config


class ContainerEnds:
    """The `answers` so far, by task ID. An answer is None if the container had been removed."""

    def __init__(self, failover: Failover) -> None:
        self.answers: dict[str, ContainerEnd | None] = {}
        self._failover = failover
        self._asked_ids: set[str] = set()

    @property
    def engines(self) -> Mapping[str, SwarmEngine]:
        """The engines that have said which node they are, by its ID."""
        return {engine.info.node_id: engine for engine in self._failover.engines if engine.info.node_id}

    async def ask_about_new(self, tasks: Iterable[Task], *, is_in_background: bool = False) -> bool:
        """Ask about the latest exits among the tasks, but never again about one. Return whether there was any."""
        engines = self.engines
        exited = _latest_exits(tasks)
        new_tasks = [task for task in exited if task.id not in self._asked_ids and task.node_id in engines]
        if new_tasks:
            with trio.move_on_after(INSPECT_LIMIT_S if is_in_background else QUICK_INSPECT_LIMIT_S):
                await self._ask(new_tasks)
        return bool(new_tasks)

    async def read_check_failures(self, tasks: Collection[Task]) -> dict[str, bool]:
        """Return whether each task failed its check, by task ID, without those whose containers cannot be read.

        A result depends on this, so it also waits for the contexts that have not answered so far.
        """
        if unanswered := [task for task in tasks if task.status.container_id and task.id not in self.answers]:
            with trio.move_on_after(INSPECT_LIMIT_S):
                await self._failover.find_contexts({task.node_id for task in unanswered})
                await self._ask(unanswered)
        return {task.id: end.failed_check is not None for task in tasks if (end := self.answers.get(task.id))}

    def keep_only(self, tasks: Iterable[Task]) -> None:
        """Forget the tasks that Docker has deleted."""
        self._asked_ids &= {task.id for task in tasks}
        self.answers = {id: end for id, end in self.answers.items() if id in self._asked_ids}

    async def _ask(self, tasks: Sequence[Task]) -> None:
        self._asked_ids.update(task.id for task in tasks)
        async with open_unwrapping_nursery() as nursery:
            for node_id, engine in self.engines.items():
                nursery.start_soon(self._ask_engine, engine, [task for task in tasks if task.node_id == node_id])

    async def _ask_engine(self, engine: SwarmEngine, tasks: Sequence[Task]) -> None:
        unexplained = []
        with suppress(SwarmError):
            for task in tasks:
                end = None
                with suppress(SwarmRefused):
                    path = f"/containers/{task.status.container_id}/json"
                    container = await engine.request_json("GET", path, shape=_Container)
                    end = ContainerEnd(engine.context, container.state.oom_killed, _failed_check(container))
                    if not end.ran_out_of_memory and _was_killed_under_memory_limit(task):
                        unexplained.append((task, end, container.state))
                self.answers[task.id] = end
            # These requests come last, because they may wait, and a time limit must not cost the other answers.
            for task, end, state in unexplained:
                if await _has_oom_event(engine, task.status.container_id, parse_time(state.finished_at)):
                    self.answers[task.id] = structs.replace(end, ran_out_of_memory=True)


async def _has_oom_event(engine: SwarmEngine, container_id: str, finished_at: float) -> bool:
    """Whether the engine's events report an out-of-memory kill. It waits briefly if the container has just ended."""
    query = {"until": f"{finished_at + OOM_EVENT_TIMEOUT_S:.6f}", **oom_event_filter(container_id)}
    events = await engine.get_bytes("/events", query)
    return any(map(is_oom_event, events.splitlines()))


def _was_killed_under_memory_limit(task: Task) -> bool:
    return task.status.exit_code == KILLED and task.spec.resources.limits.memory_bytes > 0


def has_exited(task: Task) -> bool:
    """Whether the task's program has exited, other than on request or by completing a job."""
    status = task.status
    states = (TaskState.FAILED,) if task.job_iteration else (TaskState.FAILED, TaskState.COMPLETE)
    return status.state in states and bool(status.container_id) and status.cause != TaskCause.NOT_STARTED


def is_worth_inspecting(task: Task) -> bool:
    """Whether the task has exited, or is a job's run that Docker may have stopped for its health check."""
    is_complete = task.status.state is TaskState.COMPLETE and bool(task.status.container_id)
    return has_exited(task) or (is_complete and not disables_health_check(task))


def _latest_exits(tasks: Iterable[Task]) -> list[Task]:
    """Return the last few tasks of each service that have exited, newest first."""
    counts = Counter[str]()
    latest = []
    for task in sorted(filter(is_worth_inspecting, tasks), key=lambda task: task.status.timestamp, reverse=True):
        counts[task.service_id] += 1
        if counts[task.service_id] <= TASKS_PER_SERVICE_MAX:
            latest.append(task)
    return latest


def _failed_check(container: _Container) -> FailedCheck | None:
    """`State.Health.Status` is `unhealthy` after any exit, so only the count of failed runs tells."""
    health = container.state.health
    check = container.config.healthcheck
    if health is None or check is None:
        return None
    # The check goes on while Docker stops the container, and may then fail for that reason.
    later_runs = health.failing_streak - (check.retries or HealthTiming().retries)
    if later_runs < 0:
        return None
    if not health.log:
        return FailedCheck()
    run = health.log[max(0, len(health.log) - 1 - later_runs)]
    if run.exit_code == NO_EXIT_CODE:
        return FailedCheck(lacks_program=bool(_PROGRAM_NOT_FOUND.search(bytes(run.output))))
    return FailedCheck(run.exit_code, lacks_program=run.exit_code == COMMAND_NOT_FOUND)
