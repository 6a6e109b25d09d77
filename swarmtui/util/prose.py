"""Joins names into a phrase."""

from collections.abc import Iterable


def join_names(names: Iterable[str]) -> str:
    """Join names in their order, as `a, b and c`."""
    *others, last = list(names) or [""]
    return f"{', '.join(others)} and {last}" if others else last
