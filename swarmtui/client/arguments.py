"""Validates the types of arguments in the client.

The requests of concurrent callers are sent as one batch. If one had a value of the wrong type, the node would reject
the whole batch, and would not name the mistake.
"""

from collections.abc import Sequence

from swarmtui.client.errors import Refused
from swarmtui.wire.node_calls import Consistency


def wrong_type(argument_name: str, expected_type: str, value: object) -> TypeError:
    return TypeError(f"{argument_name} must be {expected_type}, not {type(value).__name__}")


def as_text(argument_name: str, value: object) -> str:
    if not isinstance(value, str):
        raise wrong_type(argument_name, "str", value)
    return value


def as_number(argument_name: str, value: object) -> float:
    if not isinstance(value, int | float):
        raise wrong_type(argument_name, "a number", value)
    return float(value)


def as_version(argument_name: str, value: object) -> int:
    """Return the version, or 0 for None."""
    if value is None:
        return 0
    if not isinstance(value, int) or isinstance(value, bool):
        raise wrong_type(argument_name, "an integer version", value)
    return value


def as_bytes(value: object) -> bytes:
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    raise wrong_type("value", "bytes or str", value)


def as_names(argument_name: str, names: Sequence[str]) -> tuple[str, ...]:
    """Return the names as a tuple. Reject a single string, which type checkers accept as a sequence of strings."""
    if isinstance(names, str):
        raise wrong_type(argument_name, "a list of names", names)
    return tuple(names)


def check_consistency(consistency: object) -> None:
    """Refuse an unknown consistency. No manager would answer such a read, which would look like an outage."""
    if consistency not in tuple(Consistency):
        raise Refused("invalid", f"invalid consistency {consistency!r}; valid: {', '.join(Consistency)}")
