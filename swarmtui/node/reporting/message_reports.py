"""Reports the Raft messages that this manager sends and receives, but only while somebody watches.

The sender gives each message that it reports a serial number, by which the receiver's report is matched with its own.
At full speed, most messages repeat the one before. Such a heartbeat is reported only now and then, and its reply never.
"""

import itertools
import time
from collections.abc import AsyncIterator, Callable, Sequence
from functools import partial
from typing import NamedTuple

import attrs
import trio
from msgspec.structs import replace

from swarmtui.node.reporting.log_lines import entry_contents
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.membership import node_of
from swarmtui.raft import messages as raft
from swarmtui.raft.core import RaftCore
from swarmtui.raft.entries import Entry
from swarmtui.store import Store
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.message_calls import CarriedEntry, MessageKind, MessageReport, MessageReports

BATCH_INTERVAL_S = 0.1
BATCH_REPORTS_MAX = 100  # further messages are only counted, except those of an election
REPEAT_INTERVAL_S = 0.5
CARRIED_ENTRIES_MAX = 8  # how many of a message's entries are looked into
_ELECTION_MESSAGES = (raft.VoteRequest, raft.VoteReply, raft.TimeoutNow)

Post = Callable[[raft.AnyMessage], float | None]
"""Queues a message. Returns the real seconds for which it is delayed, or None if it was dropped."""


class _Noted(NamedTuple):
    time: float
    message: raft.AnyMessage
    is_arrival: bool = False
    delay_s: float | None = 0.0


class _LastSent(NamedTuple):
    """The last message to one peer that was reported."""

    time: float
    position: tuple[int, ...] | None
    is_dropped: bool


@attrs.define(eq=False)
class _Watcher:
    batch: list[_Noted] = attrs.field(factory=list)
    omitted: int = 0
    wakeup: Wakeup = attrs.field(factory=Wakeup)


class MessageReporter:
    """Callers test `is_watched` first, so that an unwatched message costs nothing more."""

    def __init__(self) -> None:
        self.is_watched = False
        self._watchers: list[_Watcher] = []
        self._serials = itertools.count(int(time.time() * 1e6))  # a restarted node must not repeat them
        self._last_sent: dict[str, _LastSent] = {}

    def send(self, message: raft.AnyMessage, post: Post) -> None:
        if _kind_of(message) is None:
            post(message)
            return
        now = time.time()
        last = self._last_sent.get(message.target)
        if last is not None and _is_needless_repeat(message, last, now):
            delay_s = post(message)
            if (delay_s is None) == last.is_dropped:
                return
            if delay_s is not None:  # it got through, but without a serial number, so report the next one
                del self._last_sent[message.target]
                return
        else:
            message = replace(message, serial=next(self._serials))
            delay_s = post(message)
        self._last_sent[message.target] = _LastSent(now, _position(message), is_dropped=delay_s is None)
        self._note(_Noted(now, message, delay_s=delay_s))

    def receive(self, messages: Sequence[raft.AnyMessage]) -> None:
        for message in messages:
            if message.serial or isinstance(message, _ELECTION_MESSAGES):
                self._note(_Noted(time.time(), message, is_arrival=True))

    def _note(self, noted: _Noted) -> None:
        for watcher in self._watchers:
            if len(watcher.batch) < BATCH_REPORTS_MAX or isinstance(noted.message, _ELECTION_MESSAGES):
                watcher.batch.append(noted)
            else:
                watcher.omitted += 1
            watcher.wakeup.set()

    async def watch(self, core: RaftCore, store: Store) -> AsyncIterator[MessageReports]:
        """Yield a first batch at once, and then one whenever there are messages."""
        watcher = _Watcher()
        self._watchers.append(watcher)
        self._last_sent.clear()
        self.is_watched = True
        try:
            while True:
                yield _take_batch(watcher, core, store)
                await trio.sleep(BATCH_INTERVAL_S)
                await watcher.wakeup.wait()
        finally:
            self._watchers.remove(watcher)
            self.is_watched = bool(self._watchers)


def _position(message: raft.AnyMessage) -> tuple[int, ...] | None:
    """Return what a heartbeat or an accepting reply says about the log. Return None for any other message."""
    if isinstance(message, raft.Append) and not message.entries:
        return message.term, message.previous_index, message.commit
    if isinstance(message, raft.AppendReply) and message.accepted:
        return message.term, message.match
    return None


def _is_needless_repeat(message: raft.AnyMessage, last: _LastSent, now: float) -> bool:
    if last.position is None or _position(message) != last.position:
        return False
    if isinstance(message, raft.AppendReply):
        return True
    return NODE_CLOCK.factor == 1 and now - last.time < REPEAT_INTERVAL_S


def _kind_of(message: raft.AnyMessage) -> MessageKind | None:
    """Return None for a message that is not reported, such as a follower's read."""
    match message:
        case raft.Append():
            return MessageKind.APPEND
        case raft.AppendReply():
            return MessageKind.APPEND_REPLY
        case raft.VoteRequest():
            return MessageKind.PRE_VOTE if message.pre else MessageKind.VOTE
        case raft.VoteReply():
            return MessageKind.PRE_VOTE_REPLY if message.pre else MessageKind.VOTE_REPLY
        case raft.SnapshotChunk():
            return MessageKind.SNAPSHOT
        case raft.SnapshotReply(installed=True):
            return MessageKind.SNAPSHOT_REPLY
        case raft.TimeoutNow():
            return MessageKind.TIMEOUT_NOW
    return None


def _take_batch(watcher: _Watcher, core: RaftCore, store: Store) -> MessageReports:
    described: dict[tuple[int, int], CarriedEntry | None] = {}  # a leader sends each entry to every follower

    def describe(entry: Entry) -> CarriedEntry | None:
        if (entry.index, entry.term) not in described:
            described[entry.index, entry.term] = _carried_entry(entry, store)
        return described[entry.index, entry.term]

    configuration = core.members.current
    batch = MessageReports(
        time.time(),
        tuple(_report(noted, describe) for noted in watcher.batch),
        core.term,
        core.log.commit,
        voters=tuple(member.name for member in configuration.voters),
        outgoing=tuple(member.name for member in configuration.outgoing),
        omitted=watcher.omitted,
    )
    watcher.batch = []
    watcher.omitted = 0
    return batch


def _carried_entry(entry: Entry, store: Store) -> CarriedEntry | None:
    """Describe an entry as LogRange does, whose answer an observer may read too."""
    contents = entry_contents(entry, store)
    if contents.changes or contents.begins_term:
        return CarriedEntry(entry.index, contents.changes, contents.begins_term)
    return None


def _report(noted: _Noted, describe: Callable[[Entry], CarriedEntry | None]) -> MessageReport:
    message = noted.message
    report = partial(
        MessageReport,
        noted.time,
        node_of(message.source if noted.is_arrival else message.target),
        str(_kind_of(message)),
        message.term,
        message.serial,
        is_arrival=noted.is_arrival,
        is_dropped=noted.delay_s is None,
        delay_s=noted.delay_s or 0.0,
    )
    match message:
        case raft.Append():
            return report(
                first=message.previous_index + 1,
                last=message.previous_index + len(message.entries),
                commit=message.commit,
                entries=tuple(filter(None, map(describe, message.entries[-CARRIED_ENTRIES_MAX:]))),
            )
        case raft.AppendReply():
            return report(last=message.match, is_refusal=not message.accepted)
        case raft.VoteReply():
            return report(is_refusal=not message.granted)
        case raft.SnapshotChunk():
            return report(last=message.mark.index)
        case raft.SnapshotReply():
            return report(last=message.index)
    return report()
