"""Parses and formats durations, sizes and CPU counts in Docker's notation.

Each parser raises a ValueError that says what is valid. The caller adds the name of the key or option.
"""

import re
from decimal import Decimal, InvalidOperation

SECOND_NS = 1_000_000_000
DURATION_NS_MAX = 2**63 - 1  # Go's int64, about 292 years
SIZE_BYTES_MAX = 2**63 - 1
CPUS_MAX = 10**9  # so that nano-CPUs fit in 64 bits
NANO_CPUS_MIN = 1_000_000  # swarmkit's minimum, 0.001 CPU
MEMORY_BYTES_MIN = 4 * 1024 * 1024  # swarmkit's minimum

_UNIT_NS = {
    "ns": 1,
    "us": 1_000,
    "ms": 1_000_000,
    "s": SECOND_NS,
    "m": 60 * SECOND_NS,
    "h": 3600 * SECOND_NS,
    "d": 24 * 3600 * SECOND_NS,
}
_CANONICAL_UNITS = {
    **{unit: unit for unit in _UNIT_NS},
    **dict.fromkeys(("µs", "μs"), "us"),  # the micro sign and the Greek letter mu
    **dict.fromkeys(("msec", "msecs", "millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "m"),
    **dict.fromkeys(("hr", "hrs", "hour", "hours"), "h"),
    **dict.fromkeys(("day", "days"), "d"),
}
"""The canonical unit for each accepted spelling."""
_DURATION_PART = re.compile(r"(\d+(?:\.\d*)?|\.\d+)\s*([a-zµμ]+)[\s,]*")
_SIZE = re.compile(r"(\d+(?:\.\d+)?)\s*([bkmgtp]?)i?b?", re.IGNORECASE)
_DURATION_VALID = 'a duration such as "500ms", "1s" or "1m30s"'
_SIZE_VALID = 'a size such as 65536, "512k", "64MB" or "1g"'


def parse_duration_ns(text: str | int) -> int:
    """Parse a non-negative duration such as `500ms`, `1m30s`, `0` or `2 minutes` into nanoseconds."""
    if isinstance(text, bool) or (isinstance(text, int) and text != 0):
        raise ValueError(f"invalid duration {text!r}: expected {_DURATION_VALID}")
    text = str(text).strip()
    if text == "0":
        return 0
    total = Decimal(0)
    position = 0
    lowered = text if re.search(r"\dM(?!\w)|\d\s+M(?!\w)", text) else text.lower()  # `5M` could mean months.
    while match := _DURATION_PART.match(lowered, position):
        if match[2] not in _CANONICAL_UNITS:
            break
        total += Decimal(match[1]) * _UNIT_NS[_CANONICAL_UNITS[match[2]]]
        position = match.end()
    if not position or position != len(text):
        raise ValueError(f"invalid duration {text!r}: expected {_DURATION_VALID}")
    if total > DURATION_NS_MAX:
        raise ValueError(f"{text!r} is longer than 292 years; expected {_DURATION_VALID}")
    return int(total)


def parse_duration_s(text: str | int) -> float:
    return parse_duration_ns(text) / SECOND_NS


def format_duration_ns(duration_ns: int) -> str:
    """Format a duration so that `parse_duration_ns` reads it back exactly: `1m30s`, `500ms`, `0s`."""
    if duration_ns == 0:
        return "0s"
    parts = []
    rest = duration_ns
    for unit in ("h", "m"):
        count, rest = divmod(rest, _UNIT_NS[unit])
        if count:
            parts.append(f"{count}{unit}")
    if rest:
        unit = next(unit for unit in ("s", "ms", "us", "ns") if rest >= _UNIT_NS[unit])
        number = (Decimal(rest) / _UNIT_NS[unit]).normalize()
        parts.append(f"{number:f}{unit}")
    return "".join(parts)


def parse_size_bytes(text: str | int) -> int:
    """Parse a size into bytes. As in Docker, `k`, `kb` and `KiB` all mean 1024."""
    if isinstance(text, bool):
        raise ValueError(f"invalid size {text!r}: expected {_SIZE_VALID}")
    match = _SIZE.fullmatch(str(text).strip())
    if match is None:
        raise ValueError(f"invalid size {text!r}: expected {_SIZE_VALID}")
    exponent = "bkmgtp".index(match[2].lower() or "b")
    size = int(Decimal(match[1]) * 1024**exponent)
    if size > SIZE_BYTES_MAX:
        raise ValueError(f"{text!r} is too large; expected {_SIZE_VALID}")
    return size


def parse_memory_bytes(text: str | int) -> int:
    """Parse a memory limit or reservation: at least 4 MiB, or 0 for none."""
    size = parse_size_bytes(text)
    if 0 < size < MEMORY_BYTES_MIN:
        raise ValueError(f"invalid memory size {text!r}: expected at least 4MB, or 0 for none")
    return size


def parse_nano_cpus(text: str | float) -> int:
    """Parse a CPU count such as `0.5` into units of 1e-9 CPU: at least 0.001, or 0 for none."""
    try:
        if isinstance(text, bool):
            raise InvalidOperation
        cpus = Decimal(str(text).strip())
        if abs(cpus) > CPUS_MAX:
            raise OverflowError
        nano = int(cpus * 1_000_000_000)
    except ArithmeticError, ValueError:
        raise ValueError(f'invalid CPU count {text!r}: expected a number such as "0.5"') from None
    if nano < 0 or 0 < nano < NANO_CPUS_MIN:
        raise ValueError(f"invalid CPU count {text!r}: expected at least 0.001, or 0 for none")
    return nano
