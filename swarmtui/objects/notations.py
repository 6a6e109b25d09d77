"""Validates names, addresses, signals and counts, wherever they come from.

Every reader raises `ValueError` with a sentence that says what would be valid.
"""

from __future__ import annotations

import ipaddress
import re
import signal
from collections.abc import Iterable

from swarmtui.objects.specs import (
    NAME_LENGTH_MAX,
    PORT_MAX,
    REPLICAS_MAX,
    SERVICE_NAME,
)
from swarmtui.parsing.tables import as_integer, nearest

_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?")


def check_name(text: str, what: str = "name") -> str:
    """A name that can be a DNS label, of at most 63 characters."""
    if not _NAME.fullmatch(text) or len(text) > NAME_LENGTH_MAX:
        raise ValueError(
            f"invalid {what} {text!r}: expected at most {NAME_LENGTH_MAX} letters, digits, - and _, starting and ending with a letter or digit"
        )
    return text


def check_service_name(text: str) -> str:
    if len(text) > NAME_LENGTH_MAX or not SERVICE_NAME.fullmatch(text):
        raise ValueError(
            f"invalid service name {text!r}: expected at most {NAME_LENGTH_MAX} letters, digits, dots, _ and -, not starting with -"
        )
    return text


def parse_port_number(text: str) -> int:
    """A port by its number alone."""
    if not text.isdecimal() or not 1 <= int(text) <= PORT_MAX:
        raise ValueError(f"invalid port {text!r}: expected a number from 1 to {PORT_MAX}")
    return int(text)


def check_address(text: str) -> str:
    """Where a node listens, `127.0.0.1:7101` (of `localhost:7101` as well): nodes are on the loopback interface only."""
    host, _, port = text.rpartition(":")
    host = "127.0.0.1" if host == "localhost" else host
    try:
        if ipaddress.IPv4Address(host).is_loopback:
            return f"{host}:{parse_port_number(port)}"
    except ValueError:
        pass
    raise ValueError(f'invalid address {text!r}: expected a loopback address such as "127.0.0.1:7101"')


def parse_port_range(text: str) -> tuple[int, int]:
    """`20000-29999`, first and last."""
    first, dash, last = str(text).partition("-")
    if not (dash and first.strip().isdecimal() and last.strip().isdecimal()):
        raise ValueError(f'invalid port range {text!r}: expected a range such as "20000-29999"')
    low, high = int(first), int(last)
    if not 1024 <= low <= high <= PORT_MAX:
        raise ValueError(f"invalid port range {text!r}: expected an ascending range between 1024 and {PORT_MAX}")
    return low, high


def check_signal(text: str | int) -> str:
    """`SIGTERM` of `TERM`, `sigterm`, `15`."""
    word = str(text).strip().upper()
    if word.isdecimal():
        try:
            return signal.Signals(int(word)).name
        except ValueError:
            raise ValueError(f"unknown signal {text!r}: expected a name such as SIGTERM") from None
    name = word if word.startswith("SIG") else f"SIG{word}"
    if name not in signal.Signals.__members__:
        raise ValueError(f"unknown signal {text!r}; {nearest(name, sorted(signal.Signals.__members__))}")
    return name


def merge_env(*layers: Iterable[str]) -> tuple[str, ...]:
    """`KEY=value` texts with every key once, a later one in the place of an earlier one."""
    merged: dict[str, str] = {}
    for layer in layers:
        for entry in layer:
            merged[entry.partition("=")[0]] = entry
    return tuple(merged.values())


def parse_count(text: str) -> int:
    """A whole number as words write it: `3`. The caller checks its bounds."""
    if not text.removeprefix("-").isdecimal():
        raise ValueError(f"{text!r} is not a whole number")
    return int(text)


def parse_replicas(value: str | int) -> int:
    """The count of tasks of a service."""
    return as_integer(value, 0, REPLICAS_MAX)
