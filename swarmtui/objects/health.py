"""Defines the kinds and timing of health checks, and when a task counts as unhealthy."""

from __future__ import annotations

import enum
from collections.abc import Sequence

import attrs

from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, HealthConfig, PortConfig

HEALTHY_AFTER_S = 1.0
"""A task without a health check counts as healthy once it has run for so long."""

UNHEALTHY = "unhealthy: "
"""How the `error` of a task begins that its health check found wanting: why it ended, or, where it goes on, how it is."""

CHECK_FAILED = "is unhealthy"  # the `message` of a task that keeps running although its health check fails


class Kind(enum.StrEnum):
    """The first word of a test."""

    NONE = "NONE"
    COMMAND = "CMD"
    SHELL = "CMD-SHELL"
    HTTP = "HTTP"
    TCP = "TCP"
    OUTPUT = "OUTPUT"


@attrs.frozen
class Pace:
    """How often is looked, and how much is forgiven, in seconds. The defaults are the Engine's, but for `start_interval`:
    what waits for a task waits for no more than a second too long."""

    interval_s: float = 30.0
    timeout_s: float = 30.0
    retries: int = 3
    start_period_s: float = 0.0
    start_interval_s: float = 1.0


def pace_of(health: HealthConfig) -> Pace:
    """What a health check says, with the defaults where it says nothing."""
    default = Pace()
    interval_s = health.interval_ns / SECOND_NS or default.interval_s
    return Pace(
        interval_s,
        health.timeout_ns / SECOND_NS or default.timeout_s,
        health.retries or default.retries,
        health.start_period_ns / SECOND_NS,
        health.start_interval_ns / SECOND_NS or min(default.start_interval_s, interval_s),
    )


def check_of(container: ContainerSpec) -> HealthConfig | None:
    """The health check that a task is held to; None if there is none, or it is switched off."""
    health = container.healthcheck
    return health if health is not None and health.test and health.test[0] != Kind.NONE else None


def laid_over(own: HealthConfig | None, of_image: HealthConfig | None) -> HealthConfig | None:
    """A container's check. Times without a test of their own are meant for the image's."""
    if own is not None and own.test:
        return own
    if own is None or of_image is None:
        return of_image
    return attrs.evolve(of_image, **attrs.asdict(own, filter=lambda _, value: bool(value)))


def is_unhealthy(task: Task) -> bool:
    """It goes on though its health check finds it wanting, for no other would take its place."""
    return not task.status.state.is_terminal and task.status.error.startswith(UNHEALTHY)


def fails_health_check(task: Task) -> bool:
    """It is unhealthy by its own check, and not because the container engine does not answer."""
    return is_unhealthy(task) and task.status.message == CHECK_FAILED


def needs_own_port(health: HealthConfig | None) -> bool:
    """Whether it asks at the task's own port."""
    match health.test if health is not None else ():
        case (Kind.TCP,):
            return True
        case (Kind.TCP | Kind.HTTP, address):
            return address.startswith("/") or "Task.Port" in address
    return False


def has_own_port(ports: Sequence[PortConfig], container: ContainerSpec) -> bool:
    """Whether a task is to listen on a port of its own: it publishes one, or its spec speaks of one."""
    return bool(ports) or any("Task.Port" in text for text in (*container.args, *container.env, container.dir))
