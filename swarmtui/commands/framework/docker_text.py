"""Formats values as Docker does: `3 minutes ago`, `*:8080->80/tcp`, 12-character IDs."""

import itertools
from functools import lru_cache

from swarmtui.objects.specs import EndpointSpec, PortConfig
from swarmtui.util.screen_text import one_line as one_line

CACHED_DURATIONS_MAX = 1024  # the rows of a long listing share few ages
SHORT_ID_LENGTH = 12  # characters of an ID that tables show


def counted(number: int, noun: str) -> str:
    """Format a count, such as `1 task` or `2 tasks`."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def human_duration(seconds: float) -> str:
    """Format a duration as Docker does (docker/go-units, duration.go)."""
    return _describe_seconds(int(max(0.0, seconds)))


@lru_cache(CACHED_DURATIONS_MAX)
def _describe_seconds(seconds: int) -> str:
    minutes = seconds // 60
    hours = int(seconds / 3600 + 0.5)
    days = hours // 24
    for limit_reached, text in (
        (seconds < 1, "Less than a second"),
        (seconds == 1, "1 second"),
        (seconds < 60, f"{seconds} seconds"),
        (minutes == 1, "About a minute"),
        (minutes < 60, f"{minutes} minutes"),
        (hours == 1, "About an hour"),
        (hours < 48, f"{hours} hours"),
        (days < 14, f"{days} days"),
        (days < 60, f"{days // 7} weeks"),
        (days < 730, f"{days // 30} months"),
    ):
        if limit_reached:
            return text
    return f"{int(seconds / 3600) // 24 // 365} years"


def human_bytes(count: int, step: int = 1024, *, separator: str = "") -> str:
    """Format a size as Docker does (docker/go-units, size.go): `12.4MiB`, or `1.23MB` if `step` is 1000."""
    size = float(count)
    units = "BKMGTP"
    next_unit_from = 999.5 if step == 1000 else step  # three digits cannot show what rounds to 1000
    while size >= next_unit_from and len(units) > 1:
        size = max(1.0, size / step)
        units = units[1:]
    unit = units[0]
    if unit == "B":
        return f"{count}{separator}B"
    if step == 1024:
        return f"{size:.4g}{separator}{unit}iB"
    prefix = "k" if unit == "K" else unit
    return f"{size:.3g}{separator}{prefix}B"


def time_ago(timestamp: float, now: float) -> str:
    """Format a past time as `3 minutes ago`. Return "" if the time is unset."""
    return f"{human_duration(now - timestamp).lower()} ago" if timestamp else ""


def short_id(id: str, no_trunc: bool = False) -> str:
    return id if no_trunc else id[:SHORT_ID_LENGTH]


def format_ports(endpoint: EndpointSpec, default_address: str = "*") -> str:
    """Format ports as `*:8080->80/tcp`, and three or more consecutive ones as a range.

    The target is shown as `auto` if each task listens on a port of its own.
    """

    def range_key(item: tuple[int, PortConfig]) -> tuple[str, str, int, int]:
        # Consecutive ports get the same key, because their numbers rise together with their position.
        position, port = item
        return port.address, port.protocol, port.published_port - position, port.target_port - position

    words = []
    for (address, protocol, _, _), run in itertools.groupby(enumerate(endpoint.ports), range_key):
        pairs = [(str(port.published_port), str(port.target_port or "auto")) for _, port in run]
        if len(pairs) > 2:
            pairs = [(f"{pairs[0][0]}-{pairs[-1][0]}", f"{pairs[0][1]}-{pairs[-1][1]}")]
        host = f"[{address}]" if ":" in address else address or default_address
        words += [f"{host}:{published}->{target}/{protocol}" for published, target in pairs]
    return ", ".join(words)


def promoted_text(node: str, has_changed: bool) -> str:
    return f"Node {node} promoted to a manager in the swarm." if has_changed else f"Node {node} is already a manager."


def demoted_text(node: str, has_changed: bool) -> str:
    return f"Manager {node} demoted in the swarm." if has_changed else f"Node {node} is already a worker."
