"""Streams this manager's Raft steps to those who watch, with a description of the entries in them."""

from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from itertools import takewhile

import trio

from swarmtui.explain.effects import why_nothing_changed
from swarmtui.node.reporting.log_lines import entry_contents, entry_text
from swarmtui.node.reporting.step_recorder import StepRecorder
from swarmtui.node.wakeup import Wakeup
from swarmtui.raft.core import RaftCore
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.steps.step import Cause, Step, StepBatch, StepEntry
from swarmtui.store import Store

BATCH_INTERVAL_S = 0.05  # a killed manager loses the steps of at most this time
BATCH_STEPS_MAX = 200  # so that describing their entries does not hold up Raft
ENTRIES_PER_STEP_MAX = 8
_RAFT_KINDS = (EntryKind.NOOP, EntryKind.CONFIGURATION)


class StepReports:
    def __init__(self, recorder: StepRecorder, core: RaftCore, store: Store) -> None:
        self._recorder = recorder
        self._core = core
        self._store = store
        self._watchers: list[Wakeup] = []
        recorder.on_change = self._wake_watchers

    def _wake_watchers(self) -> None:
        for wakeup in self._watchers:
            wakeup.set()

    async def watch(self) -> AsyncIterator[StepBatch]:
        """Yield the steps that have been kept, and then the new ones."""
        wakeup = Wakeup()
        self._watchers.append(wakeup)
        previous: Step | None = None
        heartbeats_until = 0.0
        try:
            while True:
                waiting = self._steps_after(previous)
                steps = waiting[:BATCH_STEPS_MAX]
                heartbeats = [beat for beat in self._recorder.heartbeats.values() if beat[0] > heartbeats_until]
                yield StepBatch(tuple(steps), tuple(self._entries_in(steps, previous)), tuple(heartbeats))
                if steps:
                    previous = steps[-1]
                heartbeats_until = max([heartbeats_until, *(sent_at for sent_at, _ in heartbeats)])
                if len(steps) == len(waiting):
                    await trio.sleep(BATCH_INTERVAL_S)
                    await wakeup.wait()
        finally:
            self._watchers.remove(wakeup)

    def _steps_after(self, previous: Step | None) -> list[Step]:
        number = 0 if previous is None else previous.number
        return list(takewhile(lambda step: step.number > number, reversed(self._recorder.steps)))[::-1]

    def _entries_in(self, steps: Sequence[Step], previous: Step | None) -> Iterator[StepEntry]:
        discarded = {(entry.index, entry.term): entry for entry in self._recorder.discarded}
        for index, term in sorted(_new_places(steps, previous)):
            is_in_log = self._core.log.term_at(index) == term
            entry = next(iter(self._core.entries(index, index)), None) if is_in_log else discarded.get((index, term))
            if entry is not None:
                yield self._describe(entry, is_in_log=is_in_log)

    def _describe(self, entry: Entry, *, is_in_log: bool) -> StepEntry:
        store = self._store
        is_write = entry.kind is EntryKind.TRANSACTIONS
        has_no_effect = is_in_log and is_write and entry.index in store.indexes_without_effect(entry.index, entry.index)
        contents = entry_contents(entry, store, is_without_effect=has_no_effect)
        text = "no-op" if contents.begins_term else contents.proposed or entry_text(entry, store)
        described = StepEntry(entry.index, entry.term, text, is_raft=entry.kind in _RAFT_KINDS)
        change = contents.only_change
        if change is not None and change.value is not None:
            described.key = change.key
            described.value = change.value
        described.keeps_keys = contents.is_complete and (bool(described.key) or not contents.changes)
        if has_no_effect:
            reason = next(iter(store.no_effects(entry.index)), None)
            described.no_change = why_nothing_changed(reason, has_condition=contents.has_condition)
        return described


def _new_places(steps: Iterable[Step], previous: Step | None) -> set[tuple[int, int]]:
    """Return the index and term of the first and last few entries that each step has appended or applied."""
    places = set()
    before = previous.state if previous else None
    for step in steps:
        state = step.state
        assert state is not None
        first_new = 1
        if before is not None and step.cause != Cause.GAP:
            discarded = before.entries_missing_from(state)
            first_new = discarded.start if discarded else before.last + 1
        new = range(first_new, state.last + 1)
        indexes = [*new[-ENTRIES_PER_STEP_MAX:]]
        if first_new > 1:
            indexes += new[:ENTRIES_PER_STEP_MAX]
        if before is not None and step.cause == Cause.APPLY:
            indexes += range(before.applied + 1, state.applied + 1)[-ENTRIES_PER_STEP_MAX:]
        places |= {(index, state.term_at(index)) for index in indexes}
        before = state
    return places
