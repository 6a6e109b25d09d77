"""Decides which commands a fork of the warm process may run, without I/O."""

import enum
from collections.abc import Sequence

from msgspec import Struct

from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import Parsed
from swarmtui.parsing.user_files import DESCRIPTOR_PATH


class Caller(Struct, frozen=True, kw_only=True):
    """The process that the user has started."""

    argv: list[str]
    environment: Sequence[str] = ()  # NAME=VALUE
    has_terminal: bool = False  # as its standard input
    shares_cgroup: bool = True  # with the warm process


class Choice(enum.Enum):
    RUN = enum.auto()
    RUN_TENTATIVELY = enum.auto()  # see `swarmtui.tentative`
    DECLINE = enum.auto()


def choose(parsed: Parsed, caller: Caller) -> Choice:
    if not parsed.name or _needs_callers_files(parsed, caller):
        return Choice.DECLINE
    values = parsed.values
    if parsed.name == ("up",):
        returns = (values.get("detach") or values.get("wait")) and not values.get("watch")
        return Choice.RUN_TENTATIVELY if returns else Choice.DECLINE
    if parsed.name == ("down",):
        may_ask = values.get("volumes") and not values.get("yes") and caller.has_terminal
        # A service manager kills what is left in the cluster's cgroup once the cluster has stopped, including the fork.
        return Choice.RUN if caller.shares_cgroup and not may_ask else Choice.DECLINE
    lasts = values.get("follow") or values.get("wait")
    return Choice.RUN if REGISTRY[parsed.name].brief and not lasts else Choice.DECLINE


def _needs_callers_files(parsed: Parsed, caller: Caller) -> bool:
    if parsed.docker:  # ssh may need the caller's controlling terminal
        return True
    if any(map(DESCRIPTOR_PATH.search, (*caller.argv, *caller.environment))):  # The fork lacks the pipe for `<(…)`.
        return True
    return "-" in caller.argv and caller.has_terminal  # The fork is in the background, and cannot read the terminal.
