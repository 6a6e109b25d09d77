"""Validates arguments in the client, because a node would reject the whole batch without naming the mistake."""

from __future__ import annotations

from collections.abc import Sequence


def wrong_type(what: str, wanted: str, value: object) -> TypeError:
    return TypeError(f"{what} must be {wanted}, not {type(value).__name__}")


def as_text(what: str, value: object) -> str:
    if not isinstance(value, str):
        raise wrong_type(what, "str", value)
    return value


def as_number(what: str, value: object) -> float:
    if not isinstance(value, int | float):
        raise wrong_type(what, "a number", value)
    return float(value)


def as_bytes(value: object) -> bytes:
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    raise wrong_type("value", "bytes or str", value)


def as_names(what: str, names: Sequence[str]) -> tuple[str, ...]:
    """Return the names as a tuple. Reject a single string, which type checkers accept as a sequence of strings."""
    if isinstance(names, str):
        raise wrong_type(what, "a list of names", names)
    return tuple(names)
