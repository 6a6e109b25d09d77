"""Defines the kinds and timing of health checks, and when a task counts as unhealthy."""

import enum
from collections.abc import Sequence

import attrs
from msgspec import Struct

from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, HealthConfig, PortConfig
from swarmtui.objects.states import TaskCause, TaskState

HEALTHY_AFTER_S = 1.0
"""A task without a health check counts as healthy once it has run for this long."""

UNHEALTHY = "unhealthy: "
"""The prefix of the `error` of an unhealthy task, whether it was stopped or keeps running."""

CHECK_FAILED = "is unhealthy"  # the `message` of a task that keeps running although its health check fails


class CheckKind(enum.StrEnum):
    """The kind of a health check, which is the first element of its `test`."""

    NONE = "NONE"
    COMMAND = "CMD"
    SHELL = "CMD-SHELL"
    HTTP = "HTTP"
    TCP = "TCP"
    OUTPUT = "OUTPUT"


class HealthTiming(Struct, frozen=True):
    """A health check's timing. The defaults are Docker's, except for a shorter `start_interval_s`."""

    interval_s: float = 30.0
    timeout_s: float = 30.0
    retries: int = 3
    start_period_s: float = 0.0
    start_interval_s: float = 1.0

    @property
    def time_to_unhealthy_s(self) -> float:
        """The longest time that it can take to declare a starting task unhealthy."""
        retries_s = self.retries * (self.interval_s + self.timeout_s)
        return self.start_period_s + retries_s + self.start_interval_s + self.timeout_s

    @property
    def shortest_time_to_unhealthy_s(self) -> float:
        """The shortest time in which Docker declares a starting task unhealthy."""
        first_counted_check_s = self.start_period_s or self.interval_s
        return first_counted_check_s + (self.retries - 1) * self.interval_s


def health_timing(health: HealthConfig) -> HealthTiming:
    """Return the check's timing in seconds, with the default for each field that is 0."""
    default = HealthTiming()
    interval_s = health.interval_ns / SECOND_NS or default.interval_s
    return HealthTiming(
        interval_s,
        health.timeout_ns / SECOND_NS or default.timeout_s,
        health.retries or default.retries,
        health.start_period_ns / SECOND_NS,
        health.start_interval_ns / SECOND_NS or min(default.start_interval_s, interval_s),
    )


def stated_start_s(health: HealthConfig) -> float:
    """Return how long a task may take to pass this check for the first time. Timings that are not stated count as 0."""
    timing = health_timing(health)
    retries_s = timing.retries * timing.interval_s if health.retries or health.interval_ns else 0.0
    return timing.start_period_s + retries_s + health.timeout_ns / SECOND_NS


def enabled_health_check(container: ContainerSpec) -> HealthConfig | None:
    return _if_enabled(container.healthcheck)


def _if_enabled(health: HealthConfig | None) -> HealthConfig | None:
    if health is None or not health.test or health.test[0] == CheckKind.NONE:
        return None
    return health


def merge_health_checks(of_service: HealthConfig | None, of_image: HealthConfig | None) -> HealthConfig | None:
    """Return the check that a container runs, if any. As in Docker, the image supplies each field that is unset."""
    set_fields = attrs.asdict(of_service or HealthConfig(), recurse=False, filter=lambda _, value: bool(value))
    return _if_enabled(attrs.evolve(of_image or HealthConfig(), **set_fields))


def seconds_until_stable(container: ContainerSpec, running_s: float) -> float:
    """Return how much longer a task that has been RUNNING for `running_s` must run to count as healthy.

    Even a program that exits at once runs briefly. But one with a health check is RUNNING only once it has passed.
    """
    if enabled_health_check(container) is not None:
        return 0.0
    return max(0.0, HEALTHY_AFTER_S - running_s)


def is_stable(container: ContainerSpec, running_s: float) -> bool:
    return seconds_until_stable(container, running_s) == 0


def seconds_in_state(task: Task, now: float) -> float:
    """Return the age of the task's status. A clock that was set back must not keep the task new for that long."""
    return abs(now - task.status.timestamp)


def is_unhealthy(task: Task) -> bool:
    """Whether the task is unhealthy but still running."""
    return not task.status.state.is_terminal and task.status.cause in (TaskCause.CHECK_FAILED, TaskCause.OUTAGE)


def awaits_trial(task: Task) -> bool:
    """Whether the task is on trial, and its node has yet to report that it ran for HEALTHY_AFTER_S.

    A task is *on trial* if it has no health check and other tasks are replaced once it is healthy. Elapsed time is no
    substitute for the node's report, because the task or its node may have died in the meantime.
    """
    return task.on_trial and not task.status.passed_trial


def is_paused(task: Task) -> bool:
    """Whether the user has paused a task that should run. The managers leave such a task alone."""
    return bool(task.status.paused_at) and task.desired_state <= TaskState.RUNNING


def fails_health_check(task: Task) -> bool:
    """Whether the task is unhealthy because of its own check, and not because the engine is unreachable."""
    return is_unhealthy(task) and task.status.cause == TaskCause.CHECK_FAILED


def checks_task_port(health: HealthConfig | None) -> bool:
    """Whether the health check connects to the task's own port."""
    if health is None:
        return False
    match health.test:
        case (CheckKind.TCP,):
            return True
        case (CheckKind.TCP | CheckKind.HTTP, address):
            return address.startswith("/") or "Task.Port" in address
    return False


def needs_task_port(ports: Sequence[PortConfig], container: ContainerSpec) -> bool:
    """Whether a task needs a port of its own, because it publishes one or uses `Task.Port`."""
    return bool(ports) or any("Task.Port" in text for text in (*container.args, *container.env, container.dir))


def is_running_but_not_healthy(task: Task) -> bool:
    """Whether the task runs and is not being stopped, but its health check has not passed yet or fails."""
    return task.desired_state <= TaskState.RUNNING and (awaits_first_check(task) or fails_health_check(task))


def awaits_first_check(task: Task) -> bool:
    return task.status.state is TaskState.STARTING and not is_unhealthy(task)
