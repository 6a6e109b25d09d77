"""Reads single keys, batching concurrent reads into a few calls.

A batch is read in the first of these ways that works:

- A quorum read: one manager returns the values while others attest that they are current (`requests.quorum_reads`). All
  answer from memory and the client checks the result, so this takes one round trip.
- A confirmed read: one manager confirms the values itself, which takes a second round trip. Large batches start here.
- Each key separately, from any manager that answers.
"""

from __future__ import annotations

from functools import partial

import attrs
import trio

from swarmtui.client.arguments import wrong_type
from swarmtui.client.errors import ClientError
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.requests.coalescing import Coalescer, KeyBatch
from swarmtui.client.requests.quorum_reads import QuorumReads, ReadPeer, ReadQuorum
from swarmtui.client.routing.hedged_requests import QUIET_S, HedgedRequest
from swarmtui.client.routing.links import Link
from swarmtui.objects.records import KeyValue
from swarmtui.wire.calls import Answer
from swarmtui.wire.key_calls import KEYS_TOGETHER_MAX, Attest, Attestation, GetKeys, KeyRows
from swarmtui.wire.node_calls import Consistency, GetKey
from swarmtui.wire.rpc import CallFailed

LINEARIZABLE = Consistency.LINEARIZABLE  # looking up the enum member would cost 2 % of a read
PATIENCE_S = 2.0  # for a manager that is responsive but has not answered the read
WORD_PATIENCE_S = 0.03  # for attestations, which take a manager less than a millisecond
KEYS_EARLY = 50  # the batch size while no call is in flight, so that the manager starts work early
KEYS_SOON = 256  # the batch size while fewer keys than this are in flight, so that calls overlap
KEYS_VOUCHED_MAX = 128  # keys in flight; with more, the client is busy and leaves confirmation to the manager


@attrs.define(eq=False)
class _Asked:
    """A GetKeys call in flight. Closures would form a reference cycle and add garbage with every read."""

    lookups: Lookups
    together: Coalescer[KeyBatch]
    batch: KeyBatch
    count: int  # keys in the call
    asked_at: float
    overdue_at: float
    manager: str
    link: Link
    quorum: ReadQuorum | None = None  # None if the manager confirms the read itself
    silent: set[ReadPeer] = attrs.field(factory=set)  # the managers whose attestation is outstanding
    words: list[Attestation] = attrs.field(factory=list)
    rows: KeyRows | None = None
    words_overdue_at: float = 0.0
    words_are_overdue: bool = False

    def heard(self, answer: Answer | CallFailed | None) -> None:
        self.lookups.heard(self, answer)


@attrs.frozen(eq=False)
class _Word:
    """The callback for one manager's attestation."""

    asked: _Asked
    peer: ReadPeer

    def heard(self, answer: Answer | CallFailed) -> None:
        self.asked.lookups.spoken(self.asked, self.peer, answer)


def _is_of_use(rows: KeyRows) -> bool:
    return not rows.refused and bool(rows.rows)


class Lookups:
    """Implements `kv.get` for one `Cluster`."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state
        self._together: dict[str, Coalescer[KeyBatch]] = {}  # keyed by the preferred manager; "" for the leader
        self._asked: dict[_Asked, None] = {}  # the calls in flight, oldest first
        self._looking = False
        self._quorum_reads = QuorumReads(state.connections)
        # The quorum reads whose attestations are not yet overdue, oldest first.
        self._unvouched: dict[_Asked, None] = {}
        self._listening = False

    async def get(self, key: str, *, consistency: Consistency = LINEARIZABLE, manager: str = "") -> KeyValue | None:
        """Return the key's record, or None if it does not exist. `manager` is tried first (default: the last known
        leader). Raises NoQuorum unless the read is stale, or Refused for an unknown manager."""
        if not isinstance(key, str):
            raise wrong_type("key", "str", key)
        if consistency is not LINEARIZABLE:
            return await self._alone(key, consistency)
        if manager and manager in self._state.connections.suspects:
            manager = ""
        together = self._together.get(manager) or self._new(manager)
        batch = together.gathering
        if batch is None:
            batch = KeyBatch()
            place = batch.join(key)
            await together.lead(batch)
        else:
            place = batch.join(key)
            if place + 1 >= together.full:
                together.leave()
        if place >= batch.told:
            await batch.wait(place)
        return batch.values[place] if place < len(batch.values) else await self._alone(key)

    async def _alone(self, key: str, consistency: Consistency = LINEARIZABLE) -> KeyValue | None:
        """Read one key from any manager that answers. Raises NoQuorum unless a stale read is allowed."""
        records = (await self._state.read(GetKey(key, consistency))).records
        return next((record for record in records if isinstance(record, KeyValue)), None)

    def _new(self, manager: str) -> Coalescer[KeyBatch]:
        if manager:
            self._state.connections.link(manager)
        together = self._together[manager] = Coalescer(partial(self._send_batch, manager), KEYS_EARLY)
        return together

    def _send_batch(self, manager: str, batch: KeyBatch) -> None:
        """Start a quorum read of the batch if possible, otherwise a confirmed read."""
        under_way = sum([asked.count for asked in self._asked])
        quorum = self._quorum_reads.choose(manager) if under_way + len(batch) <= KEYS_VOUCHED_MAX else None
        if quorum is None or not self._send_together(manager, quorum, batch):
            self._send(manager, batch)

    def _send_together(self, manager: str, quorum: ReadQuorum, batch: KeyBatch) -> bool:
        """Start a quorum read: request the rows and the attestations. Return False if it cannot be sent now."""
        asked = self._new_asked(manager, quorum.source.link, batch)
        asked.quorum = quorum
        asked.silent.update(quorum.others)
        asked.words_overdue_at = trio.current_time() + WORD_PATIENCE_S
        if not self._leave(asked, GetKeys(batch.untold, asked=quorum.ids)):
            return False
        question = Attest(quorum.ids)
        for peer in quorum.others:
            caller = peer.link.live
            if caller is None or not caller.ask(question, _Word(asked, peer).heard):
                self._confirm(asked)
                return True
        if asked in self._asked:
            self._unvouched[asked] = None
            if not self._listening:
                self._listening = True
                self._state.connections.nursery.start_soon(self._listen)
        return True

    def _send(self, manager: str, batch: KeyBatch) -> None:
        """Start a read that the manager confirms itself. Only if there is no connection does this need a task."""
        call = GetKeys(batch.untold)
        link = self._state.connections.find_link(manager or self._state.connections.leader)
        if link is None or not self._leave(self._new_asked(manager, link, batch), call):
            self._state.connections.nursery.start_soon(self._ask, manager, call, batch)

    def _new_asked(self, manager: str, link: Link, batch: KeyBatch) -> _Asked:
        now = trio.current_time()
        return _Asked(self, self._together[manager], batch, batch.left, now, now + QUIET_S, manager, link)

    def _leave(self, asked: _Asked, call: GetKeys) -> bool:
        caller = asked.link.live
        if caller is None:
            return False
        self._asked[asked] = None
        self._fill(asked.together)
        if not caller.ask(call, asked.heard):
            self._forget(asked)  # the send queue is full, or the connection has just closed
            return False
        if not self._looking:
            self._looking = True
            self._state.connections.nursery.start_soon(self._look_after)
        return True

    async def _ask(self, manager: str, call: GetKeys, batch: KeyBatch) -> None:
        """Read a batch from the first manager that answers, when the leader is unknown or not connected."""

        async def ask(name: str) -> KeyRows | None:
            try:
                answer = await self._state.connections.ask(name, call, PATIENCE_S)
            except ClientError:
                return None
            return answer if isinstance(answer, KeyRows) else None

        found = await HedgedRequest(self._state.connections, ask, _is_of_use, first=manager).answers()
        self._settle(manager, batch, next(filter(_is_of_use, found), None))

    def heard(self, asked: _Asked, answer: Answer | CallFailed | None) -> None:
        """Handle the answer to GetKeys, or None if the call timed out. Ignored if the read has already ended."""
        if asked not in self._asked:
            return
        if type(answer) is KeyRows and answer.attestation is not None and not answer.refused:
            asked.rows = answer
            self._judge(asked)
        else:
            self._end(asked, answer)

    def spoken(self, asked: _Asked, peer: ReadPeer, answer: Answer | CallFailed) -> None:
        """Handle a manager's attestation, which may arrive after the read has ended."""
        if asked.words_are_overdue and peer in asked.silent:
            peer.owes -= 1
        if asked not in self._asked:
            return
        if type(answer) is Attestation:
            asked.silent.discard(peer)
            asked.words.append(answer)
            self._judge(asked)
        else:
            peer.rest()
            self._confirm(asked)

    def _judge(self, asked: _Asked) -> None:
        """Once the rows and all attestations have arrived, deliver the rows or fall back to a confirmed read."""
        rows = asked.rows
        if rows is None or asked.silent:
            return
        if rows.may_be_served(asked.words):
            self._end(asked, rows)
        else:
            assert asked.quorum is not None
            self._quorum_reads.failed(asked.quorum, rows, asked.words)
            self._confirm(asked)

    def _confirm(self, asked: _Asked) -> None:
        """Abandon the quorum read and request a confirmed read instead."""
        self._forget(asked)
        self._send(asked.manager, asked.batch)

    def _end(self, asked: _Asked, answer: Answer | CallFailed | None) -> None:
        self._forget(asked)
        asked.together.answered(asked.count)
        self._settle(asked.manager, asked.batch, answer)

    def _forget(self, asked: _Asked) -> None:
        self._unvouched.pop(asked, None)
        del self._asked[asked]
        self._fill(asked.together)

    def _fill(self, together: Coalescer[KeyBatch]) -> None:
        """Set the size of the next batch, which grows with the number of keys in flight."""
        under_way = sum([asked.count for asked in self._asked if asked.together is together])
        together.full = KEYS_EARLY if not under_way else KEYS_SOON if under_way < KEYS_SOON else KEYS_TOGETHER_MAX

    def _settle(self, manager: str, batch: KeyBatch, answer: Answer | CallFailed | None) -> None:
        if not isinstance(answer, KeyRows) or not _is_of_use(answer) or len(answer.rows) > batch.left:
            batch.tell_nothing()
            return
        batch.tell(answer.rows)
        if batch.left:  # the values did not all fit in one answer
            self._send(manager, batch)

    async def _look_after(self) -> None:
        """While calls are in flight, abandon those whose manager is unresponsive or too slow."""
        while self._asked:
            await trio.sleep_until(min([asked.overdue_at for asked in self._asked]))
            await trio.lowlevel.checkpoint()  # process queued responses first, in case it was this process that stalled
            now = trio.current_time()
            for asked in [asked for asked in self._asked if asked.overdue_at <= now]:
                asked.overdue_at = min(asked.link.heard_at + QUIET_S, asked.asked_at + PATIENCE_S)
                if asked.overdue_at <= now:
                    self._state.connections.suspect(asked.link.name)
                    asked.heard(None)
        self._looking = False

    async def _listen(self) -> None:
        """While attestations are outstanding, stop waiting for the overdue ones, after processing queued responses."""
        while self._unvouched:
            oldest = next(iter(self._unvouched))
            await trio.sleep_until(oldest.words_overdue_at)
            await trio.lowlevel.checkpoint()
            if oldest in self._unvouched:
                self._overdue(oldest)
        self._listening = False

    def _overdue(self, asked: _Asked) -> None:
        """Fall back to a confirmed read if an attestation is missing. The rows have their own timeout."""
        del self._unvouched[asked]
        if asked.silent:
            asked.words_are_overdue = True
            for peer in asked.silent:
                peer.owes += 1
                peer.rest()
            self._confirm(asked)
