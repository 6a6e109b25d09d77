"""Warns of the services that did not end on their stop signal, and were killed."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmtui.commands.framework.output import Note, Output
from swarmtui.datadir.markers.forced_kills import ForcedKill, read_forced_kills


@contextmanager
def warning_of_kills(out: Output, directory: Path, timeout_s: float | None) -> Iterator[None]:
    """Warn of each service that is killed during the block, even if that fails. `timeout_s` is that of --timeout."""
    earlier_kills = read_forced_kills(directory)
    try:
        yield
    finally:
        for kill in read_forced_kills(directory):
            if kill not in earlier_kills and (warning := describe_kill(kill, timeout_s)):
                out.show(Note(warning))


def describe_kill(kill: ForcedKill, timeout_s: float | None) -> str:
    """Return the warning, or "" if the user has asked for the kill: with a time of 0, or with another command."""
    waited_s = timeout_s if kill.grace_s is None else kill.grace_s
    if not waited_s or timeout_s == 0:
        return ""
    problem = f"was killed, because it had not stopped after {waited_s:g} s"
    more_time = "a longer stop_grace_period"
    if kill.grace_s is None:
        more_time = "its whole stop_grace_period, without --timeout"
    if kill.is_step:
        return f"warning: a pre_start step of {kill.service} {problem}; have it handle SIGTERM, or give it {more_time}"
    return f"warning: {kill.service} {problem}; give it a stop_signal that it obeys, or {more_time}"
