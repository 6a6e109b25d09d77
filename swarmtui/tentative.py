"""Lets a fork of the warm process (`cli.warm`) give a command back to its caller, until the command's first change.

`up` learns only from its files and its cluster whether it must start a host, build or pull, which a fork must not do.
So a fork runs it tentatively, and holds its output back, because the caller would print that again. In any other
process, and after `commit`, these functions hold nothing back and decline nothing.
"""

from collections.abc import Callable
from typing import NoReturn

_decline: Callable[[], NoReturn] | None = None
_held_output: list[Callable[[], None]] = []


def begin(decline: Callable[[], NoReturn]) -> None:
    """Make the command tentative. `decline` gives it back to the caller, and ends this process."""
    global _decline
    _decline = decline


def require_own_process() -> None:
    """Give a tentative command back. Call this before a step that only the user's own process may take."""
    if _decline is not None:
        _decline()


def show_once_committed(show: Callable[[], None]) -> None:
    if _decline is None:
        show()
    else:
        _held_output.append(show)


def commit() -> None:
    """Keep the command in this process, and print what was held back. Call this before its first change."""
    global _decline
    _decline = None
    while _held_output:
        _held_output.pop(0)()
