"""Checks the types of what a student's node sends, applies and stores.

A message is checked when it is sent, so that the traceback ends at the line that sends it.
"""

import dataclasses
import reprlib
from collections.abc import Iterable, Mapping
from types import NoneType
from typing import NoReturn

from swarmtui.lab.kit import (
    AppendEntries,
    AppendEntriesReply,
    Entry,
    InstallSnapshot,
    Message,
    Node,
    Request,
    RequestVote,
    RequestVoteReply,
    Role,
    Snapshot,
    SnapshotNode,
)
from swarmtui.lab.student.failures import FailureKind, Interruption

SENT_MESSAGES_MAX = 1000  # by one call of a handler

_FIELD_TYPES: Mapping[type, tuple[tuple[str, type], ...]] = {
    RequestVote: (("term", int), ("candidate_id", str), ("last_log_index", int), ("last_log_term", int)),
    RequestVoteReply: (("term", int), ("vote_granted", bool)),
    AppendEntries: (
        ("term", int),
        ("leader_id", str),
        ("prev_log_index", int),
        ("prev_log_term", int),
        ("leader_commit", int),
    ),
    AppendEntriesReply: (("term", int), ("success", bool), ("match_index", int), ("conflict_index", int)),
    InstallSnapshot: (("term", int), ("leader_id", str), ("snapshot", Snapshot)),
}
_TYPE_NAMES = {int: "an int", str: "a str", bool: "True or False", Snapshot: "a Snapshot"}
_ROLES = tuple(Role)


class Outbox(list[tuple[str, Message]]):
    """A node's `lab_sent`, which checks each message."""

    def append(self, item: tuple[str, Message]) -> None:
        if len(self) >= SENT_MESSAGES_MAX:
            predicate = f"sends more than {SENT_MESSAGES_MAX} messages in one step. Check the loop around this line."
            raise Interruption(FailureKind.FLOOD, predicate)
        peer, message = item
        list.append(self, (peer, _checked_message(message)))


class AppliedCommands(list[tuple[int, str | Request | Snapshot | None]]):
    """A node's `lab_applied`, which checks the arguments of `apply`."""

    def append(self, item: tuple[int, str | Request | Snapshot | None]) -> None:
        index, command = item
        is_restore = type(command) is Snapshot
        if type(index) is not int:
            _refuse(f"calls {'restore' if is_restore else 'apply'} with an index that is", index, "an int")
        if not is_restore and not _is_command(command):
            _refuse("calls apply with a command that is", command, "an entry's command, which is a str or None")
        list.append(self, item)


class Answers(list[tuple[Request, tuple[str, ...]]]):
    """A node's `lab_answers`, which checks the arguments of `answer`."""

    def append(self, item: tuple[Request, tuple[str, ...]]) -> None:
        request, text = item
        if len(self) >= SENT_MESSAGES_MAX:
            predicate = f"gives more than {SENT_MESSAGES_MAX} answers in one step. Check the loop around this line."
            raise Interruption(FailureKind.FLOOD, predicate)
        if not _is_request(request):
            _refuse("calls answer with a request that is", request, "the client's Request")
        if not isinstance(text, tuple | list) or any(type(word) is not str for word in text):
            _refuse("calls answer with a text that is", text, "a tuple of words")
        list.append(self, (request, tuple(text)))


def _is_command(command: object) -> bool:
    return command is None or type(command) is str or _is_request(command)


def _is_request(request: object) -> bool:
    if type(request) is not Request:
        return False
    return type(request.client) is str and type(request.serial) is int and type(request.word) in (str, NoneType)


def _check_snapshot(snapshot: object, verb: str) -> None:
    if type(snapshot) is not Snapshot or type(snapshot.index) is not int or type(snapshot.term) is not int:
        _refuse(f"{verb} a snapshot that is", snapshot, "a Snapshot(index, term, data)")
    try:
        hash(snapshot.data)
    except TypeError:
        wanted = "a value that cannot change, such as a tuple; for a dict, use tuple(sessions.items())"
        _refuse(f"{verb} a snapshot with data =", snapshot.data, wanted)


def kit_class(message: object) -> type:
    """Return which of the kit's messages this is. A student may subclass one, to add a field."""
    base = next((base for base in type(message).__mro__ if base in _FIELD_TYPES), None)
    if base is None:
        _refuse("sends", message, "a RequestVote, a RequestVoteReply, an AppendEntries or an AppendEntriesReply")
    return base


def _checked_message(message: Message) -> Message:
    for name, wanted in _FIELD_TYPES.get(type(message)) or _FIELD_TYPES[kit_class(message)]:
        if type(getattr(message, name)) is not wanted:
            _refuse(f"sends {type(message).__name__} with {name} =", getattr(message, name), _TYPE_NAMES[wanted])
    if not isinstance(message, AppendEntries):
        if isinstance(message, InstallSnapshot):
            _check_snapshot(message.snapshot, "sends")
        return message
    entries: object = message.entries
    if not isinstance(entries, tuple | list):
        _refuse("sends AppendEntries with entries =", entries, "a tuple of Entry, which may be empty")
    check_entries(entries, "sends")
    if isinstance(entries, list):  # such as a slice of the log; the receiver must not share it with the sender
        return dataclasses.replace(message, entries=tuple(entries))
    return message


def check_entries(entries: Iterable[object], verb: str) -> None:
    for entry in entries:
        if not isinstance(entry, Entry):
            _refuse(f"{verb} an entry that is", entry, "an Entry(term, command)")
        if type(entry.term) is not int:
            _refuse(f"{verb} an Entry with term =", entry.term, "an int")
        if type(entry.command) is not str and not _is_command(entry.command):
            _refuse(f"{verb} an Entry with command =", entry.command, "a str or None")


def check_state(node: Node) -> None:
    """Check the variables that the lab reads, except the log's entries."""
    if node.role not in _ROLES:
        _refuse("sets self.role to", node.role, "Role.FOLLOWER, Role.CANDIDATE or Role.LEADER")
    if type(node.current_term) is not int:
        _refuse("sets self.current_term to", node.current_term, "an int")
    if node.voted_for is not None and type(node.voted_for) is not str:
        _refuse("sets self.voted_for to", node.voted_for, "a node's ID or None")
    if type(node.commit_index) is not int:
        _refuse("sets self.commit_index to", node.commit_index, "an int")
    if type(node.log) is not list:
        _refuse("sets self.log to", node.log, "a list of Entry")
    if isinstance(node, SnapshotNode):
        _check_snapshot(node.snapshot, "has")


def check_disk(node: Node) -> None:
    """Check what the node has just persisted, which may be a state that it had only within the handler."""
    disk = node.lab_disk
    if type(disk.current_term) is not int:
        _refuse("persists a current_term that is", disk.current_term, "an int")
    if disk.voted_for is not None and type(disk.voted_for) is not str:
        _refuse("persists a voted_for that is", disk.voted_for, "a node's ID or None")
    if isinstance(node, SnapshotNode):
        _check_snapshot(disk.snapshot, "persists")
    if list(disk.log) != node.log:
        check_entries(disk.log, "persists")
        if not disk.log:
            _refuse("persists a log that is", [], "a list that begins with Entry(0)")


def _refuse(action: str, value: object, wanted: str) -> NoReturn:
    shown = f"the class {value.__name__}" if isinstance(value, type) else reprlib.Repr(maxother=60).repr(value)
    raise Interruption(FailureKind.WRONG_TYPE, f"{action} {shown}. It must be {wanted}.")
