"""Explains the exit that made a deployed service fail: with the task's last output, and its health check."""

from collections import deque
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import NamedTuple

import trio
from msgspec.structs import replace

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.container_ends import has_exited
from swarmtui.docker_swarm.end_causes import may_hide_cause
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.logs import SwarmLogLine, open_logs
from swarmtui.docker_swarm.redaction import redacted_output
from swarmtui.health.swarm_migration import disables_health_check
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

OUTPUT_LINES_MAX = 10
OUTPUT_LINE_LENGTH_MAX = 500
OUTPUT_LIMIT_S = 5.0  # Docker keeps waiting for the output of a dead node


class TaskExits:
    """The tasks whose containers exited during a deploy. `earlier_exit_ids` are those that had ended before it."""

    def __init__(self, earlier_exit_ids: Collection[str]) -> None:
        self.earlier_exit_ids = earlier_exit_ids
        self._exited: dict[str, Task] = {}  # by ID; kept here because Docker deletes old tasks
        self._running_ids: set[str] = set()
        self._once_healthy_ids: set[str] = set()

    def observe(self, tasks: Iterable[Task]) -> None:
        """Record one poll of the tasks that have the deployed version of their service."""
        running_ids = set()
        for task in tasks:
            if task.status.state is TaskState.RUNNING:
                running_ids.add(task.id)
            elif has_exited(task) and task.id not in self.earlier_exit_ids:
                self._exited[task.id] = task
        # A task is `starting` until it is healthy. But one that exits with 0 passes through `running` regardless, so a
        # single poll proves nothing.
        self._once_healthy_ids |= running_ids & self._running_ids
        self._running_ids = running_ids

    def last_exit(self, service_name: str) -> Task | None:
        tasks = (task for task in self._exited.values() if task.service_name == service_name)
        return max(tasks, key=lambda task: (task.status.state is TaskState.FAILED, task.created_at), default=None)

    def describe_health_check(self, task: Task, *, is_proven: bool = False) -> str:
        """Name the task's health check as the cause of its exit, or return "" if it has none or passed it."""
        check = task.spec.container_spec.healthcheck
        if check is None or disables_health_check(task) or task.id in self._once_healthy_ids:
            return ""
        command = " ".join(check.test[1:]) or "that of the image"
        cause = "the cause" if is_proven else "unless it exited by itself, the likely cause"
        return f"{_task_name(task)} ended before it became healthy; {cause} is its health check: {command}"

    def suspect_check(self, task: Task, *, has_failed_check: bool | None) -> SuspectedCheck | None:
        """Return the check if it may have ended the task. `has_failed_check` is None if the container is unreadable."""
        is_proven = bool(has_failed_check)
        is_possible = has_failed_check is None and may_hide_cause(task)
        if not (is_proven or is_possible):
            return None
        return SuspectedCheck(self.describe_health_check(task, is_proven=is_proven), is_proven)


class SuspectedCheck(NamedTuple):
    """A health check that may have ended a task. `is_proven` if the container says that the check has failed."""

    text: str
    is_proven: bool


def with_suspected_check(trouble: Trouble, check: SuspectedCheck | None) -> Trouble:
    """Add the check to the trouble's cause. Docker stops an unhealthy task, so that its failure looks like a crash."""
    if check is None:
        return trouble
    is_unhealthy = check.is_proven and trouble.kind in (TroubleKind.CRASHING, TroubleKind.FAILED)
    kind = TroubleKind.UNHEALTHY if is_unhealthy else trouble.kind
    return replace(trouble, kind=kind, detail=f"{trouble.detail}; {check.text}")


def _task_name(task: Task) -> str:
    return task.name if task.slot else f"a task of {task.service_name}"


class KnownValues(NamedTuple):
    """What a deploy can hide in a task's output. `secret_names` are the secrets whose values are in `credentials`."""

    credentials: Collection[str] = ()
    secret_names: Collection[str] = ()


async def describe_last_output(swarm: DockerSwarm, task: Task, known: KnownValues) -> list[str]:
    """Return a heading and the task's last lines, or [] if it printed nothing or its output cannot be read.

    The lines often end up in the log of a CI job, so the values in the task's spec and the `known` ones are hidden.
    Docker never returns a secret, so nothing is quoted of a task that has one that the deploy has not read.
    """
    if unknown := [secret.name for secret in task.spec.container_spec.secrets if secret.name not in known.secret_names]:
        return [
            f"the output of {_task_name(task)} is not shown, because it may contain secret {unknown[0]}; "
            f"see: swarmtui logs {task.service_name}"
        ]
    texts = deque[str](maxlen=OUTPUT_LINES_MAX)
    with trio.move_on_after(OUTPUT_LIMIT_S), suppress(SwarmError):
        # After a rollback, only the task still has the spec that it ran with.
        specs = [await swarm.get_unredacted(path) for path in (f"/tasks/{task.id}", f"/services/{task.service_id}")]
        async with open_logs(swarm, "task", task.id, tail=OUTPUT_LINES_MAX) as lines:
            async for line in lines:
                if isinstance(line, SwarmLogLine):
                    texts.append(redacted_output(line.text, specs, known.credentials)[:OUTPUT_LINE_LENGTH_MAX])
    if not texts:
        return []
    return [f"the last output of {_task_name(task)}:", *(f"  | {text}" for text in texts)]
