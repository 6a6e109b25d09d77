"""Finds the log entry or the fault that came from the latest command of this console.

A command that waits for a majority has no answer that could name its entry. So the entry is looked for among those that
appear while the command runs. Only a command that failed without changing anything leaves the previous change in place.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from itertools import takewhile

import attrs

from swarmtui.console.model.fold import Model
from swarmtui.explain.event_fields import is_spec_change
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventName, RaftNote, RaftRole, RecordChange, event_name, new_role
from swarmtui.objects.no_effect import NoEffect
from swarmtui.objects.records import Node
from swarmtui.wire.node_calls import LogLine

REPORT_WAIT_S = 2.0  # how long after a command's end the reports of its effect may arrive
COMMANDS_MAX = 20

# What a command can lead to, by the last word of its name. Any other command changes records.
FAULT_VERBS = frozenset({"kill", "pause", "unpause", "resume", "partition", "cut", "link", "heal", "undo"})
FAULT_OR_RECORD_VERBS = frozenset({"stop", "start", "restart"})
ELECTION_VERBS = frozenset({"transfer", "timeout"})
ROLE_VERBS = frozenset({"promote", "demote"})
REMOVAL_VERBS = frozenset({"rm", "leave"})
VERBS_WITHOUT_STORY = frozenset(
    {"attach", "build", "cp", "exec", "fill", "lock", "pace", "pull", "push", "save", "snapshot"}
)

EntryKey = tuple[int, int]
"""The index and the term of an entry."""


@attrs.frozen
class OwnChange:
    """What a command led to: a `fault`, an election's `win`, the entry at `index`, or nothing that was reported.

    A `term` of 0 stands for the committed entry.
    """

    verb: str
    text: str
    made_at: float
    fault: Event | None = None
    index: int = 0
    term: int = 0
    win: Event | None = None
    last_member_change: int = 0  # the index of the last entry with which it changed the members
    earlier_write: EntryKey | None = None  # the user's last write before it, which the end of a fault may overwrite
    is_running: bool = False
    has_failed: bool = False
    key: str = ""  # the key that it writes, if any
    write: KeyChange | None = None  # set if that is all that it does

    @property
    def is_found(self) -> bool:
        return bool(self.fault or self.win or self.index)

    def refusal_in(self, line: LogLine) -> NoEffect | None:
        """Return why this write was refused, among the several that share its entry, if that is known."""
        of_key = (reason for reason in line.no_effects if reason.key == self.key)
        return next(of_key, None) if self.key and self.has_failed else None

    def changed_nothing(self, line: LogLine) -> bool:
        return line.without_effect or self.refusal_in(line) is not None

    def describe(self, line: LogLine | None) -> str:
        """Return the line of its entry, which has the outcome. Of a shared entry, return only its part if possible."""
        if line is None:
            return self.text
        if line.writes == 1:
            return line.text
        if self.refusal_in(line):
            return f"no change: {self.text}"
        return line.text if self.has_failed else self.text


@attrs.define
class OwnCommand:
    """A command that changes the cluster. `key` and `value` are set if it writes to the key-value store.

    `value` is as the log shows it, and None for a removal. `write` is set if the command is just one `put`.
    """

    verb: str
    text: str
    began_at: float
    log_ends: Mapping[str, int]  # each manager's last index at that time
    key: str = ""
    value: str | None = None
    write: KeyChange | None = None
    ended_at: float = math.inf
    has_failed: bool = False

    def change(self) -> OwnChange:
        return OwnChange(
            self.verb, self.text, self.began_at, has_failed=self.has_failed, key=self.key, write=self.write
        )


class OwnChanges:
    def __init__(self) -> None:
        self._found: OwnChange | None = None  # the latest change that was found
        self._commands: list[OwnCommand] = []  # the later commands, which have not failed, or have only just
        self._watched: OwnCommand | None = None  # the last command, while its effect is looked for
        self._last_write: EntryKey | None = None

    def latest(self, moment: float) -> OwnChange | None:
        """Return what the latest command led to, unless it began after this moment."""
        latest = self._found
        for command in self._commands:
            if not command.has_failed:
                latest = attrs.evolve(command.change(), is_running=command.ended_at == math.inf)
        return latest if latest is not None and latest.made_at <= moment else None

    def made_by(self, moment: float) -> OwnChange | None:
        """Return the result of `latest` if it can be replayed."""
        latest = self.latest(moment)
        return latest if latest is not None and latest.is_found else None

    def begin(self, command: OwnCommand) -> None:
        self._commands = [*(earlier for earlier in self._commands if not earlier.has_failed), command]
        del self._commands[:-COMMANDS_MAX]
        self._watched = command

    def end(self, command: OwnCommand, now: float, output: Sequence[str], *, has_failed: bool = False) -> None:
        """Note the end of a command. A write prints the key's new version, which is the index of its entry."""
        command.ended_at = now
        command.has_failed = has_failed
        if self._found is not None and self._found.made_at == command.began_at:
            self._found = attrs.evolve(self._found, has_failed=has_failed)
        if command.value is not None and len(output) == 1 and output[0].isdecimal():
            self._record(command, attrs.evolve(command.change(), index=int(output[0])))
            if self._watched is command:
                self._watched = None

    def update(self, model: Model, now: float) -> None:
        command = self._watched
        if command is None:
            return
        found = _find_write(command, model) if command.key else _find_event(command, model)
        # A change of a node's record may be followed by changes of the members.
        is_final = found is not None and not found.last_member_change
        if found is None and command in self._commands:
            found = _find_node_change(command, model)
        if found is not None:
            self._record(command, found)
        if is_final or now > command.ended_at + REPORT_WAIT_S:
            self._watched = None

    def _record(self, command: OwnCommand, change: OwnChange) -> None:
        self._found = attrs.evolve(change, earlier_write=self._last_write)
        self._commands = [later for later in self._commands if later.began_at > command.began_at]
        if change.term:
            self._last_write = change.index, change.term


def _find_write(command: OwnCommand, model: Model) -> OwnChange | None:
    """Find the first new entry that gives the command's key its value."""
    for name, log in model.log.nodes.items():
        if log.follows:  # it may be catching up on an older write of the same value
            continue
        for index, entry in log.lines.items():
            if index <= command.log_ends.get(name, 0):
                continue
            if any(change.key == command.key and change.value == command.value for change in entry.contents.changes):
                return attrs.evolve(command.change(), index=index, term=entry.term)
    return None


def _find_event(command: OwnCommand, model: Model) -> OwnChange | None:
    """Find the first event since the command began that it can have caused."""
    if command.verb in VERBS_WITHOUT_STORY:
        return None
    recent = list(takewhile(lambda event: event.time >= command.began_at, reversed(model.events.events)))[::-1]
    change = command.change()
    if command.verb in ELECTION_VERBS:
        win = next((event for event in recent if new_role(event) == RaftRole.LEADER), None)
        return attrs.evolve(change, win=win) if win else None
    for event in recent:
        if is_fault_or_repair(event) and command.verb in FAULT_VERBS | FAULT_OR_RECORD_VERBS:
            return attrs.evolve(change, fault=event)
        if command.verb not in FAULT_VERBS and _is_change_of_record(event):
            return attrs.evolve(change, index=event.index)
    if _changes_nodes(command) and (indexes := _member_changes(recent, model)):
        return attrs.evolve(change, index=min(indexes), last_member_change=max(indexes))
    if command.verb in REMOVAL_VERBS:
        node_ids = {node.id for node in model.records.records_of(Node)}
        for event in recent:
            if event.kind == EventKind.NODE and RecordChange.from_event(event) and event.object not in node_ids:
                return attrs.evolve(change, index=event.index)
    return None


def _is_change_of_record(event: Event) -> bool:
    is_of_value = event.kind in (EventKind.SECRET, EventKind.CONFIG)
    return is_spec_change(event) or (is_of_value and RecordChange.from_event(event) is not None)


def _changes_nodes(command: OwnCommand) -> bool:
    return not command.key and command.verb not in FAULT_VERBS | ELECTION_VERBS | VERBS_WITHOUT_STORY


def _member_changes(events: Iterable[Event], model: Model) -> list[int]:
    """Return the indexes at which a leader changed the members. A follower that catches up reports old ones too."""
    leaders = {(span.name, span.term) for span in model.leaderships.started_since(0.0)}
    indexes = []
    for event in events:
        note = RaftNote.from_event(event) if event_name(event) == EventName.MEMBERS else None
        if note is not None and note.since and (event.node, event.term) in leaders:
            indexes.append(note.since)
    return indexes


def _find_node_change(command: OwnCommand, model: Model) -> OwnChange | None:
    """Find the entry that changed a node's spec, such as its labels. No event reports that."""
    if not _changes_nodes(command):
        return None
    log_end = max(command.log_ends.values(), default=0)
    for node in model.records.records_of(Node):
        # A later change of the node's status raises its version, but not that of its spec.
        is_spec_new = node.spec_version == node.version or node.spec_version > log_end
        if node.updated_at >= command.began_at and is_spec_new:
            return attrs.evolve(command.change(), index=node.spec_version)
    return None
