"""Proposes transactions to the log and delivers each outcome to its caller.

Every write ends as done, refused or unknown, by these rules:

- A write that was never appended is *refused*.
- An appended write is decided when its index is applied. If the applied entry has the same term, the write gets its
  result; otherwise it was overwritten and is *refused*. Overwriting it in the local log decides nothing, because
  another manager may still have the entry and commit it.
- Losing leadership decides nothing either. The call waits until its timeout, and then the outcome is *unknown*.

Calls that arrive between two flushes are batched into a few entries, which share one disk sync and one replication
round. Transactions stay encoded: they are inspected once, for validity and for the keys that they write.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import attrs

from swarmtui.node.wakeup import Promise, Wakeup
from swarmtui.objects.codec import MalformedObject, encode
from swarmtui.objects.operations import Result, Transaction, Verdict
from swarmtui.objects.transactions import Buffer, Bundle, encode_entry
from swarmtui.raft.effects import Accepted, Refused
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.inputs import Input, Proposed
from swarmtui.store.batching import Batcher
from swarmtui.store.validation import examine, examine_all
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.node_calls import Fate, Outcome
from swarmtui.wire.rules import LOST, OVERWRITTEN

ENTRY_DATA_BYTES_MAX = 1024 * 1024  # of transactions in one entry; a larger transaction gets its own
WAITING_MAX = 20_000  # undecided transactions; more are refused
ROUND_ENOUGH = 32  # transactions that outweigh the fixed cost of a replication round
NO_TRANSACTION = encode(None)  # stands in for a transaction that cannot be encoded

Decided = Callable[[tuple[Outcome, ...]], None]


@attrs.define(eq=False)
class PendingCall:
    """A call with undecided transactions. `decided` is called once, when all of them have an outcome."""

    outcomes: list[Outcome | None]
    undecided: int
    decided: Decided


@attrs.define(eq=False)
class _Share:
    """Consecutive transactions of one call that are in the same entry, and are therefore decided together.

    `first` is their position in the call. `pieces` holds their bytes until the entry is encoded.
    """

    asked: PendingCall
    first: int
    count: int = 0
    pieces: list[Buffer] = attrs.field(factory=list)


_Appended = tuple[int, list[_Share]]
"""The term in which an entry was appended, and the slices of calls that it contains."""


@attrs.define(eq=False)
class _Filling:
    """A log entry that is still collecting transactions."""

    batcher: Batcher
    shares: list[_Share] = attrs.field(factory=list)

    @property
    def count(self) -> int:
        """The number of transactions in the entry."""
        return sum([share.count for share in self.shares])

    def close(self, time: float) -> bytes:
        """Encode the entry's data, and drop the slices' copies of it."""
        data = encode_entry(self.count, [piece for share in self.shares for piece in share.pieces], time)
        for share in self.shares:
            share.pieces = []
        return data


class Proposals:
    """Batches calls into log entries, tracks the entries by index and term, and decides the calls as they are applied.

    `ring` is called when there is something to `flush`. `wall` is the clock for the entries' timestamps. The simulator
    has no trio, and uses only the synchronous methods.
    """

    def __init__(
        self,
        feed: Callable[[Input], None],
        ring: Callable[[], None],
        *,
        wall: Callable[[], float],
        entry_bytes_max: int = ENTRY_DATA_BYTES_MAX,
    ) -> None:
        self._feed = feed
        self._ring = ring
        self._wall = wall
        self._entry_bytes_max = entry_bytes_max
        self._pending: dict[int, list[_Filling]] = {}  # not yet flushed; keyed by term
        self._asked: dict[int, list[_Filling]] = {}  # flushed but not yet accepted by the core; keyed by ticket
        self._waiting: dict[int, _Appended] = {}  # appended but not yet applied; keyed by index
        self._displaced: dict[int, list[_Appended]] = {}  # earlier proposals at an index that was appended again
        self._calls: dict[PendingCall, None] = {}  # the undecided calls, as an ordered set
        self._ticket = 0
        self._count = 0
        self._none_waits = Wakeup()
        self.closed = ""  # why new calls are refused, such as a full disk; "" normally

    @property
    def count(self) -> int:
        """The number of transactions in undecided calls."""
        return self._count

    @property
    def calls(self) -> int:
        """The number of undecided calls."""
        return len(self._calls)

    @property
    def has_pending(self) -> bool:
        """Whether there is something to flush."""
        return bool(self._pending)

    @property
    def fill_a_round(self) -> bool:
        """Whether the unflushed transactions justify their own round: ROUND_ENOUGH, or as many as are in flight."""
        pending = sum([entry.count for fillings in self._pending.values() for entry in fillings])
        return pending >= min(ROUND_ENOUGH, self._count - pending)

    async def all_answered(self) -> None:
        """Wait until every call is decided."""
        while self._count:
            await self._none_waits.heard()

    # ------------------------------------------------------------------------------------------------------ asking

    async def submit(self, transactions: Sequence[Transaction], term: int, timeout_s: float) -> tuple[Outcome, ...]:
        """Propose transactions in `term` and return their outcomes. Failures are outcomes too, not exceptions."""
        return await self.submit_encoded(Bundle.of(list(map(_encoded, transactions))), term, timeout_s)

    async def submit_encoded(self, bundle: Bundle, term: int, timeout_s: float) -> tuple[Outcome, ...]:
        """Propose encoded transactions in `term` and return their outcomes, which are unknown after the timeout."""
        promise: Promise[tuple[Outcome, ...]] = Promise()
        call = self.begin(bundle, term, promise.keep)
        try:
            with NODE_CLOCK.move_on_after(timeout_s):
                return await promise.value()
        finally:
            self.expire(call, timeout_s)
        return await promise.value()

    def begin(self, bundle: Bundle, term: int, decided: Decided) -> PendingCall:
        """Queue transactions for `term`. `decided` is called once with their outcomes, possibly before this returns."""
        count = bundle.count
        asked = PendingCall([None] * count, count, decided)
        if not count:
            decided(())
            return asked
        self._calls[asked] = None
        self._count += count
        if self.closed:
            self._settle_all(asked, Outcome(Fate.REFUSED, rule="disk", reason=self.closed))
        elif self._count > WAITING_MAX:
            reason = f"{WAITING_MAX} writes are already waiting; try again later"
            self._settle_all(asked, Outcome(Fate.REFUSED, rule="overload", reason=reason))
        else:
            entries = self._pending.get(term)
            if entries is None:
                entries = self._pending[term] = [self._new_entry()]
            self._fill(asked, bundle, entries)
        self._ring()
        return asked

    def _new_entry(self) -> _Filling:
        return _Filling(Batcher(self._entry_bytes_max))

    def _fill(self, asked: PendingCall, bundle: Bundle, entries: list[_Filling]) -> None:
        """Add a call's transactions to the open entries, starting new entries as needed and refusing invalid ones.

        Usually the whole bundle fits in the last entry and is added without being split.
        """
        entry = entries[-1]
        written_by_all = examine_all(bundle)
        if written_by_all is not None and entry.batcher.add_all(bundle.count, len(bundle.array), written_by_all):
            entry.shares.append(_Share(asked, 0, bundle.count, [bundle.elements]))
            return
        try:
            transactions = bundle.parts()
        except MalformedObject as error:
            self._settle_all(asked, Outcome(Fate.REFUSED, rule="invalid", reason=str(error)))
            return
        share: _Share | None = None
        for place, transaction in enumerate(transactions):
            fault, written = examine(transaction)
            if fault is not None:
                self._settle(_Share(asked, place, 1), Outcome(Fate.REFUSED, rule="invalid", reason=fault))
                share = None
                continue
            if not entry.batcher.add(len(transaction), written):
                entry = self._new_entry()
                entry.batcher.add(len(transaction), written)
                entries.append(entry)
                share = None
            if share is None:
                share = _Share(asked, place)
                entry.shares.append(share)
            share.pieces.append(transaction)
            share.count += 1

    def flush(self) -> None:
        """Feed all open entries to the core. The driver calls this before it drains the core's effects."""
        pending, self._pending = self._pending, {}
        time = self._wall()
        for term, fillings in pending.items():
            entries = [entry for entry in fillings if entry.shares]
            if not entries:
                continue
            payloads = tuple([entry.close(time) for entry in entries])
            self._ticket += 1
            self._asked[self._ticket] = entries
            self._feed(Proposed(self._ticket, term, payloads, EntryKind.TRANSACTIONS))

    # ---------------------------------------------------------------------------------------------------- answering

    def accepted(self, effect: Accepted) -> None:
        """Record the log indexes at which the core has appended a proposal's entries."""
        for index, entry in enumerate(self._asked.pop(effect.ticket, []), effect.first_index):
            before = self._waiting.get(index)
            if before is not None:
                self._displaced.setdefault(index, []).append(before)
            self._waiting[index] = (effect.term, entry.shares)

    def refused(self, effect: Refused) -> None:
        """Refuse the calls of a proposal that the core did not append."""
        outcome = Outcome(Fate.REFUSED, rule=effect.rule, reason=effect.reason)
        for entry in self._asked.pop(effect.ticket, []):
            self._settle_each(entry.shares, outcome)

    def applied(self, index: int, term: int, results: Sequence[Result]) -> None:
        """Decide the calls that wait for `index`, now that the entry of `term` there was applied with these results."""
        found = self._waiting.pop(index, None)
        if found is None:
            return
        self._judge(found, index, term, results)
        if self._displaced:
            for earlier in self._displaced.pop(index, ()):
                self._judge(earlier, index, term, results)

    def _judge(self, appended: _Appended, index: int, term: int, results: Sequence[Result]) -> None:
        """Give the slices their results if the applied entry is theirs, otherwise refuse them as overwritten."""
        asked_term, shares = appended
        if asked_term != term or len(results) != sum([share.count for share in shares]):
            reason = f"entry {index} of term {asked_term} was overwritten by an entry of term {term}"
            lost = Outcome(Fate.REFUSED, rule=OVERWRITTEN, reason=f"{reason}: the leader had lost its quorum")
            self._settle_each(shares, lost)
            return
        outcomes = _outcomes_of(results)
        begin = 0
        for share in shares:
            end = begin + share.count
            self._decide(share, outcomes[begin:end])
            begin = end

    def passed_over(self, index: int) -> None:
        """Mark the writes up to `index` as unknown, because a snapshot has replaced their entries."""
        reason = "its entry was replaced by a snapshot; check whether it was applied before retrying"
        outcome = Outcome(Fate.UNKNOWN, rule="snapshot", reason=reason)
        for waiting_index in [waiting for waiting in self._waiting if waiting <= index]:
            for _, shares in (self._waiting.pop(waiting_index), *self._displaced.pop(waiting_index, ())):
                self._settle_each(shares, outcome)

    def expire(self, asked: PendingCall, timeout_s: float) -> None:
        """Decide a call that has timed out. Does nothing if it is already decided."""
        if asked.undecided:
            self._withdraw(asked)
            reason = f"appended but not known to be committed after {timeout_s:g} s; check whether it was applied before retrying"
            self._settle_all(asked, Outcome(Fate.UNKNOWN, rule="timeout", reason=reason))

    def abandon(self, why: str) -> None:
        """Decide all calls now, because the driver is stopping."""
        reason = f"appended but not known to be committed, and {why}; check whether it was applied before retrying"
        for asked in list(self._calls):
            self._withdraw(asked)
            self._settle_all(asked, Outcome(Fate.UNKNOWN, rule=LOST, reason=reason))

    def _withdraw(self, asked: PendingCall) -> None:
        """Remove a call's unflushed transactions and refuse them, since they were never appended."""
        outcome = Outcome(Fate.REFUSED, rule="timeout", reason="the leader was too busy to accept it in time")
        for fillings in self._pending.values():
            for entry in fillings:
                withdrawn = [share for share in entry.shares if share.asked is asked]
                entry.shares = [share for share in entry.shares if share.asked is not asked]
                for share in withdrawn:
                    self._settle(share, outcome)

    def _settle_all(self, asked: PendingCall, outcome: Outcome) -> None:
        """Give one outcome to all undecided transactions of a call."""
        if asked.undecided:
            asked.outcomes = [outcome if known is None else known for known in asked.outcomes]
            self._tell_when_decided(asked, asked.undecided)

    def _settle_each(self, shares: Sequence[_Share], outcome: Outcome) -> None:
        for share in shares:
            self._settle(share, outcome)

    def _settle(self, share: _Share, outcome: Outcome) -> None:
        self._decide(share, [outcome] * share.count)

    def _decide(self, share: _Share, outcomes: Sequence[Outcome]) -> None:
        """Record the outcomes of a slice, unless its call has already been decided by a timeout."""
        asked = share.asked
        if asked.undecided:
            asked.outcomes[share.first : share.first + share.count] = outcomes
            self._tell_when_decided(asked, share.count)

    def _tell_when_decided(self, asked: PendingCall, newly: int) -> None:
        asked.undecided -= newly
        if not asked.undecided:
            self._count -= len(asked.outcomes)
            if not self._count:
                self._none_waits.ring()
            del self._calls[asked]
            asked.decided(tuple(asked.outcomes))  # type: ignore[arg-type]


def _encoded(transaction: Transaction) -> bytes:
    """Encode a transaction. If it cannot be encoded, return a placeholder that validation rejects."""
    try:
        return encode(transaction)
    except MalformedObject:
        return NO_TRANSACTION


def _outcomes_of(results: Sequence[Result]) -> list[Outcome]:
    """Convert one entry's results to outcomes. Identical results share one object, which the codec compresses."""
    first = results[0]
    if results.count(first) == len(results):
        return [outcome_of(first)] * len(results)
    return [outcome_of(result) for result in results]


def outcome_of(result: Result) -> Outcome:
    """Convert a result of the store to an outcome."""
    if result.verdict is Verdict.DONE:
        return Outcome(Fate.DONE, result)
    return Outcome(Fate.REFUSED, result, rule=str(result.verdict), reason=result.text)
