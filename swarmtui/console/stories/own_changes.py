"""Finds the log entry or the fault that came from the latest command of this console.

A command that waits for a majority has no answer that could name its entry. So the entry is looked for among those that
appear while the command runs. A command that changed nothing leaves the previous change in place.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import takewhile

import attrs

from swarmtui.console.model.fold import Model
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import RecordChange

REPORT_WAIT_S = 2.0  # how long after a command's end the reports of its effect may arrive
VALUE_LETTERS_COMPARED = 20  # a log line has only the beginning of a value
_END_OF_CHANGE = r"($|[,;]| if version )"  # in a log line


@attrs.frozen
class OwnChange:
    """A `fault`, or else the entry at `index`. A `term` of 0 stands for the committed entry."""

    verb: str
    text: str
    made_at: float
    fault: Event | None = None
    index: int = 0
    term: int = 0


@attrs.define
class OwnCommand:
    """A command that changes the cluster. `key` and `value` are set if it writes to the key-value store."""

    verb: str
    text: str
    began_at: float
    log_ends: Mapping[str, int]  # each manager's last index at that time
    key: str = ""
    value: str | None = None
    ended_at: float = math.inf


class OwnChanges:
    def __init__(self) -> None:
        self._latest: OwnChange | None = None
        self._command: OwnCommand | None = None  # the last one, until its effect is found

    def made_by(self, moment: float) -> OwnChange | None:
        """Return the latest change, unless it was made after this moment."""
        return self._latest if self._latest is not None and self._latest.made_at <= moment else None

    def begin(self, command: OwnCommand) -> None:
        self._command = command

    def end(self, command: OwnCommand, now: float, output: Sequence[str]) -> None:
        """Note the end of a command. A write prints the key's new version, which is the index of its entry."""
        command.ended_at = now
        if command.value is not None and len(output) == 1 and output[0].isdecimal():
            self._latest = OwnChange(command.verb, command.text, command.began_at, index=int(output[0]))
            if self._command is command:
                self._command = None

    def update(self, model: Model, now: float) -> None:
        command = self._command
        if command is None:
            return
        found = _find_write(command, model) if command.key else _find_event(command, reversed(model.events.events))
        self._latest = found or self._latest
        if found or now > command.ended_at + REPORT_WAIT_S:
            self._command = None


def _find_write(command: OwnCommand, model: Model) -> OwnChange | None:
    """Find the write by its line in the log, which is all that a node reports about an entry's contents."""
    pattern = _log_pattern(command)
    for name, log in model.log.nodes.items():
        if log.follows:  # it may be catching up on an older write of the same value
            continue
        for index, (term, _, text) in log.lines.items():
            if index > command.log_ends.get(name, 0) and pattern.search(text):
                return OwnChange(command.verb, command.text, command.began_at, index=index, term=term)
    return None


def _log_pattern(command: OwnCommand) -> re.Pattern[str]:
    """Return a pattern for the command's change, which does not match a longer key or value that begins alike."""
    if command.value is None:
        return re.compile(re.escape(f"remove key {command.key}") + _END_OF_CHANGE)
    value = command.value or '""'
    pattern = re.escape(f"put {command.key} = {value[:VALUE_LETTERS_COMPARED]}")
    if len(value) <= VALUE_LETTERS_COMPARED:
        pattern += _END_OF_CHANGE
    return re.compile(pattern)


def _find_event(command: OwnCommand, newest_first: Iterable[Event]) -> OwnChange | None:
    recent = list(takewhile(lambda event: event.time >= command.began_at, newest_first))
    for event in reversed(recent):
        if is_fault_or_repair(event):
            return OwnChange(command.verb, command.text, command.began_at, fault=event)
        change = RecordChange.from_event(event)
        if change is None or not change.is_all_of(event) or event.kind == EventKind.TASK:
            continue
        if change.availability or event.kind != EventKind.NODE:
            return OwnChange(command.verb, command.text, command.began_at, index=event.index)
    return None
