"""Parses the `healthcheck` of a service: Compose's `test`, or one of three shortcuts.

    test = "curl -f localhost"      a shell command, or ["CMD", ...], ["CMD-SHELL", "..."], ["NONE"]
    http = "/health"                a path on the task's own port, or a loopback URL
    tcp = true                      the task's own port, or the given port, accepts connections
    output = "ready to accept"      text that the task prints once it is ready

Each becomes a `HealthConfig.test` whose first item names the kind of check.
"""

from typing import Any
from urllib.parse import urlsplit

from swarmtui.objects.health import CheckKind
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.specs import PORT_MAX, HealthConfig
from swarmtui.objects.templates import check_template, fill_template
from swarmtui.parsing.tables import FileTable, as_entries, as_integer, as_text, describe_value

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
_TEST_HINT = 'use a shell command, or a list such as ["CMD", "pg_isready"]'


def read_health(table: FileTable, has_image: bool) -> HealthConfig | None:
    """Read a service's `healthcheck` table, or return None if it has none.

    With `has_image`, the table may omit the test, because the image may define one.
    """
    if "healthcheck" not in table:
        return None
    health = table.table("healthcheck", HEALTH_KEYS)
    if health.flag("disable", False):
        return HealthConfig((CheckKind.NONE,))
    tests = [key for key in _TESTS if key in health]
    if len(tests) > 1:
        table.refuse("healthcheck", f"has {' and '.join(tests)}; keep one")
    elif not tests and not has_image:
        table.refuse("healthcheck", f"has no test; {_TEST_HINT}")
    readers = {"test": parse_test, "http": _parse_http, "tcp": _parse_tcp, "output": _parse_output}
    test: tuple[str, ...] = ()
    if tests:
        test = health.read(tests[0], readers[tests[0]], test)
    return HealthConfig(
        test,
        health.read("interval", parse_duration_ns, 0),
        health.read("timeout", parse_duration_ns, 0),
        health.read("retries", parse_retries, 0),
        health.read("start_period", parse_duration_ns, 0),
        health.read("start_interval", parse_duration_ns, 0),
    )


def parse_test(value: Any) -> tuple[str, ...]:
    """Parse Compose's `test`: a shell command, or a list that starts with CMD, CMD-SHELL or NONE."""
    if isinstance(value, str):
        value = [CheckKind.SHELL.value, value]
    if not isinstance(value, list):
        raise ValueError(f"must be a string or a list, not {describe_value(value)}; {_TEST_HINT}")
    kind, *words = as_entries(value) or [""]
    if kind == CheckKind.NONE:
        return (kind,)
    if kind not in (CheckKind.COMMAND, CheckKind.SHELL):
        raise ValueError(f"must begin with CMD, CMD-SHELL or NONE, not {kind!r}; {_TEST_HINT}")
    if not words or not words[0].strip():
        raise ValueError(f"has no command; {_TEST_HINT}")
    if any("\0" in word for word in words):
        raise ValueError("must not contain a NUL character")
    for word in words:
        check_template(word)
    return (kind, " ".join(words)) if kind == CheckKind.SHELL else (kind, *words)


def parse_retries(value: str | int) -> int:
    """Parse the number of consecutive failures that make a task unhealthy. 0 selects the default."""
    return as_integer(value, 0, RETRIES_MAX)


def _parse_http(value: Any) -> tuple[str, ...]:
    address = as_text(value)
    example = _fill_with_samples(address)
    hint = 'expected a path such as "/health", or a local HTTP URL such as "http://localhost:9200/"'
    if not example.isprintable() or " " in example:
        raise ValueError(f"invalid URL {address!r}: {hint}")
    if address.startswith("/"):
        return (CheckKind.HTTP, address)
    try:
        parts = urlsplit(example)
        port = parts.port
    except ValueError:
        raise ValueError(f"invalid URL {address!r}: {hint}") from None
    if parts.scheme != "http" or parts.hostname not in _LOOPBACK or port == 0:
        raise ValueError(f"unsupported URL {address!r}: {hint}")
    return (CheckKind.HTTP, address)


def _parse_tcp(value: Any) -> tuple[str, ...]:
    if value is True:
        return (CheckKind.TCP,)
    if value is False:
        raise ValueError("must be true (the task's own port) or a port number; omit it for no health check")
    if isinstance(value, str) and "{{" in value:
        example = _fill_with_samples(value)
        if example.isdecimal():
            as_integer(example, 1, PORT_MAX)  # called only to check the range
            return (CheckKind.TCP, value)
    return (CheckKind.TCP, str(as_integer(value, 1, PORT_MAX)))


def _fill_with_samples(text: str) -> str:
    """Fill the templates with sample values, so that the surrounding text can be validated. Raises ValueError."""
    check_template(text)
    return fill_template(text, lambda field: "1" if field in ("Task.Port", "Task.Slot") else "name", lambda _: "1")


def _parse_output(value: Any) -> tuple[str, ...]:
    text = as_text(value)
    if not text.strip() or "\n" in text:
        raise ValueError("must be text from a single line that the program prints once it is ready")
    return (CheckKind.OUTPUT, text)
