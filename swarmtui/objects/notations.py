"""Validates names, addresses, signals and counts. Each function raises a ValueError that says what is valid."""

import ipaddress
import re
import signal
from collections.abc import Iterable

from swarmtui.objects.specs import NAME_LENGTH_MAX, PORT_MAX, REPLICAS_MAX, SERVICE_NAME
from swarmtui.parsing.tables import as_integer, typo_hint

_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9_-]*[A-Za-z0-9])?")
_LINUX_SIGNAL = re.compile(r"CLD|POLL|PWR|STKFLT|RTMIN(\+([1-9]|1[0-5]))?|RTMAX(-([1-9]|1[0-4]))?")


def check_name(text: str, noun: str = "name") -> str:
    """Validate a name that must be usable as a DNS label."""
    if not _NAME.fullmatch(text) or len(text) > NAME_LENGTH_MAX:
        expected = f"at most {NAME_LENGTH_MAX} letters, digits, - and _, starting and ending with a letter or digit"
        raise ValueError(f"invalid {noun} {text!r}: expected {expected}")
    return text


def check_service_name(text: str) -> str:
    if len(text) > NAME_LENGTH_MAX or not SERVICE_NAME.fullmatch(text):
        expected = f"at most {NAME_LENGTH_MAX} letters, digits, dots, _ and -, not starting with -"
        raise ValueError(f"invalid service name {text!r}: expected {expected}")
    return text


def parse_port_number(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= PORT_MAX:
        raise ValueError(f"invalid port {text!r}: expected a number from 1 to {PORT_MAX}")
    return int(text)


def check_address(text: str) -> str:
    """Validate and normalize a node's listening address, which must be on loopback, such as `127.0.0.1:7101`."""
    host, _, port = text.rpartition(":")
    host = "127.0.0.1" if host == "localhost" else host
    try:
        if ipaddress.IPv4Address(host).is_loopback:
            return f"{host}:{parse_port_number(port)}"
    except ValueError:
        pass
    raise ValueError(f'invalid address {text!r}: expected a loopback address such as "127.0.0.1:7101"')


def parse_port_range(text: str) -> tuple[int, int]:
    """Parse a range such as `20000-29999` into its first and last port."""
    first, dash, last = str(text).partition("-")
    if not (dash and first.strip().isdecimal() and last.strip().isdecimal()):
        raise ValueError(f'invalid port range {text!r}: expected a range such as "20000-29999"')
    low, high = int(first), int(last)
    if not 1024 <= low <= high <= PORT_MAX:
        raise ValueError(f"invalid port range {text!r}: expected an ascending range between 1024 and {PORT_MAX}")
    return low, high


def check_signal(text: str | int) -> str:
    """Normalize a signal: `TERM`, `sigterm` and `15` all become `SIGTERM`."""
    word = str(text).strip().upper()
    if word.isdecimal():
        try:
            return signal.Signals(int(word)).name
        except ValueError:
            raise ValueError(f"unknown signal {text!r}: expected a name such as SIGTERM") from None
    name = word if word.startswith("SIG") else f"SIG{word}"
    if name not in signal.Signals.__members__:
        raise ValueError(f"unknown signal {text!r}; {typo_hint(name, sorted(signal.Signals.__members__))}")
    return name


def check_container_signal(value: str | int) -> str:
    """Validate a container's signal name. Linux's signals are allowed even if this machine lacks them."""
    name = str(value).strip().upper().removeprefix("SIG")
    return f"SIG{name}" if _LINUX_SIGNAL.fullmatch(name) else check_signal(value)


def merge_env(*layers: Iterable[str]) -> tuple[str, ...]:
    """Merge lists of `KEY=value` entries. The last entry for a key wins."""
    merged: dict[str, str] = {}
    for layer in layers:
        for entry in layer:
            merged[entry.partition("=")[0]] = entry
    return tuple(merged.values())


def parse_count(text: str) -> int:
    """Parse an integer. The caller checks its bounds."""
    if not text.removeprefix("-").isdecimal():
        raise ValueError(f"{text!r} is not a whole number")
    return int(text)


def parse_replicas(value: str | int) -> int:
    return as_integer(value, 0, REPLICAS_MAX)
