"""`healthcheck`: how it is found out whether a task does its work, as Compose writes it, and shorter for processes.

    test = "curl -f localhost"      a shell's words, or ["CMD", ...], ["CMD-SHELL", "..."], ["NONE"]
    http = "/health"                on the task's own port, or a whole address of this machine
    tcp = true                      something accepts connections there, or on the port that is named
    output = "ready to accept"      a line that the task writes once it is ready

All of them become one `HealthConfig.test`, whose first word says which it is.
"""

from __future__ import annotations

import enum
from collections.abc import Sequence
from typing import Any
from urllib.parse import urlsplit

import attrs

from swarmtui.objects.quantities import SECOND_NS, parse_duration_ns
from swarmtui.objects.records import Task
from swarmtui.objects.specs import PORT_MAX, ContainerSpec, HealthConfig, PortConfig
from swarmtui.objects.templates import check_template
from swarmtui.parsing.tables import Table, as_entries, as_integer, as_text, shown

HEALTHY_AFTER_S = 1.0
"""A task without a health check counts as healthy once it has run for so long."""

UNHEALTHY = "unhealthy: "
"""How the `error` of a task begins that its health check found wanting: why it ended, or, where it goes on, how it is."""

CHECK_FAILED = "is unhealthy"  # the `message` of a task that keeps running although its health check fails

RETRIES_MAX = 1000
HEALTH_KEYS = (
    "test",
    "http",
    "tcp",
    "output",
    "interval",
    "timeout",
    "retries",
    "start_period",
    "start_interval",
    "disable",
)
_TESTS = ("test", "http", "tcp", "output")
_LOOPBACK = ("localhost", "127.0.0.1", "::1")
_TEST_VALID = 'write a text for the shell, or a list such as ["CMD", "pg_isready"]'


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
        case (Kind.HTTP, address):
            return address.startswith("/")
    return False


def has_own_port(ports: Sequence[PortConfig], container: ContainerSpec) -> bool:
    """Whether a task is to listen on a port of its own: it publishes one, or its spec speaks of one."""
    return bool(ports) or any("Task.Port" in text for text in (*container.args, *container.env, container.dir))


# ------------------------------------------------------------------------------------------------------- reading the file


def read_health(table: Table, has_image: bool) -> HealthConfig | None:
    """The table `healthcheck` of a service; None if it has none."""
    if "healthcheck" not in table:
        return None
    health = table.table("healthcheck", HEALTH_KEYS)
    if health.flag("disable", False):
        return HealthConfig((Kind.NONE,))
    tests = [key for key in _TESTS if key in health]
    if len(tests) > 1 or not (tests or has_image):
        said = f"has {' and '.join(tests)}; keep one" if tests else f"says nothing to test; {_TEST_VALID}"
        table.refuse("healthcheck", said)
    none: tuple[str, ...] = ()
    readers = {"test": parse_test, "http": _http, "tcp": _tcp, "output": _output}
    test = health.read(tests[0], readers[tests[0]], none) if tests else none
    return HealthConfig(
        test,
        health.read("interval", parse_duration_ns, 0),
        health.read("timeout", parse_duration_ns, 0),
        health.read("retries", parse_retries, 0),
        health.read("start_period", parse_duration_ns, 0),
        health.read("start_interval", parse_duration_ns, 0),
    )


def parse_test(value: Any) -> tuple[str, ...]:
    """Compose's `test`."""
    if isinstance(value, str):
        value = [Kind.SHELL.value, value]
    if not isinstance(value, list):
        raise ValueError(f"must be a text or a list, not {shown(value)}; {_TEST_VALID}")
    kind, *words = as_entries(value) or [""]
    if kind == Kind.NONE:
        return (kind,)
    if kind not in (Kind.COMMAND, Kind.SHELL):
        raise ValueError(f"must begin with CMD, CMD-SHELL or NONE, not {kind!r}; {_TEST_VALID}")
    if not any(word.strip() for word in words[:1]):
        raise ValueError(f"names no program; {_TEST_VALID}")
    if any("\0" in word for word in words):
        raise ValueError("must not hold a zero byte")
    for word in words:
        check_template(word)
    return (kind, " ".join(words)) if kind == Kind.SHELL else (kind, *words)


def parse_retries(value: str | int) -> int:
    """How many failures in a row make a task unhealthy; 0 is the default."""
    return as_integer(value, 0, RETRIES_MAX)


def _http(value: Any) -> tuple[str, ...]:
    address = as_text(value)
    valid = 'write a path such as "/health", or an address of this machine such as "http://localhost:9200/"'
    if not address.isprintable() or " " in address:
        raise ValueError(f"{address!r} is no address; {valid}")
    if address.startswith("/"):
        return (Kind.HTTP, address)
    try:
        parts = urlsplit(address)
        port = parts.port
    except ValueError:
        raise ValueError(f"{address!r} is no address; {valid}") from None
    if parts.scheme != "http" or parts.hostname not in _LOOPBACK or port == 0:
        raise ValueError(f"{address!r} cannot be asked; {valid}")
    return (Kind.HTTP, address)


def _tcp(value: Any) -> tuple[str, ...]:
    if value is True:
        return (Kind.TCP,)
    if value is False:
        raise ValueError("must be true, for the task's own port, or a port; leave it out for no health check")
    return (Kind.TCP, str(as_integer(value, 1, PORT_MAX)))


def _output(value: Any) -> tuple[str, ...]:
    text = as_text(value)
    if not text.strip() or "\n" in text:
        raise ValueError("must be a part of one line that the program writes once it is ready")
    return (Kind.OUTPUT, text)
