"""Formats values as Docker does: `3 minutes ago`, `*:8080->80/tcp`, 12-character IDs."""

from __future__ import annotations

from swarmtui.objects.specs import EndpointSpec
from swarmtui.util.screen_text import one_line as one_line

ID_SHOWN = 12  # characters of an id in tables


def counted(number: int, noun: str) -> str:
    """`1 task`, `2 tasks`, `0 tasks`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def human_duration(seconds: float) -> str:
    """A duration as docker says it (docker/go-units duration.go)."""
    whole = int(max(0.0, seconds))
    minutes, hours = whole // 60, int(seconds / 3600 + 0.5)
    days = hours // 24
    for limit_reached, text in (
        (whole < 1, "Less than a second"),
        (whole == 1, "1 second"),
        (whole < 60, f"{whole} seconds"),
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


def human_bytes(count: int, step: int = 1024) -> str:
    """`12.4MiB`, and `1.23MB` where `step` is 1000: as docker says sizes (docker/go-units size.go)."""
    size, units = float(count), "BKMGTP"
    while size >= step and len(units) > 1:
        size, units = size / step, units[1:]
    unit = units[0]
    if unit == "B":
        return f"{count}B"
    if step == 1024:
        return f"{size:.4g}{unit}iB"
    return f"{size:.3g}{unit.lower() if unit == 'K' else unit}B"


def ago(then: float, now: float) -> str:
    """`3 minutes ago`; empty for a time that never was."""
    return f"{human_duration(now - then).lower()} ago" if then else ""


def short_id(id: str, no_trunc: bool = False) -> str:
    return id if no_trunc else id[:ID_SHOWN]


def port_words(endpoint: EndpointSpec) -> str:
    """`*:8080->80/tcp`, `*:8080->auto/tcp` where each task has a port of its own."""
    return ", ".join(
        f"*:{port.published_port}->{port.target_port or 'auto'}/{port.protocol}" for port in endpoint.ports
    )
