"""Streams events, marks and record changes to observers.

An observer is a client that watches this node, such as the console. A mark is a summary of the node's Raft state. One
is saved for each step of an election, so that the election can be replayed; others are built only on demand. A slow
observer delays no other: it reads the event buffer at its own pace, and gets a `gap` event if it misses some.
"""

import time
from collections.abc import AsyncIterator, Callable

import attrs
import trio

from swarmtui.node.reporting.events import READER_EVENTS_MAX, Events
from swarmtui.node.reporting.record_steps import all_records, each_change, latest_changes, wanted_changes
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import MissedEvents
from swarmtui.objects.records import Task
from swarmtui.raft.status import Status
from swarmtui.store import Change, Resync, Store
from swarmtui.wire.node_calls import Mark, Observe, RecordsChanged, WatchRecords

MARK_INTERVAL_S = 0.05  # the minimum time between marks (Raft state summaries)
IDLE_MARK_INTERVAL_S = 1.0  # between marks while nothing changes
MARKED_KINDS = (EventKind.ELECTION, EventKind.RAFT)  # the kinds of event for which a Raft state summary is saved
EVENT_MARKS_MAX = 100
RECORDS_INTERVAL_S = 0.02  # the minimum time for which record changes are batched
TASK_INTERVAL_S = 0.001  # each task change in a batch delays the next batch by this much
RECORDS_INTERVAL_MAX_S = 0.3
PROGRESS_S = 1.0  # with `WatchRecords.each`, how often an idle stream reports the current index


def _batch_interval_s(changes: list[Change]) -> float:
    """Return how long to batch the next changes. When many tasks start, a longer wait skips intermediate states."""
    task_count = sum(change.table == Task.TABLE for change in changes)
    return min(max(RECORDS_INTERVAL_S, task_count * TASK_INTERVAL_S), RECORDS_INTERVAL_MAX_S)


def _differs(before: Mark | None, after: Mark) -> bool:
    """Whether more than the time has changed. A leader's status is the same after most heartbeats."""
    return before is None or attrs.evolve(before, time=after.time) != after


class Observers:
    """Serves the streams of Observe and WatchRecords. On a worker, `status` returns None and there is no `store`."""

    def __init__(
        self,
        node_id: str,
        events: Events,
        status: Callable[[], Status | None] = lambda: None,
        store: Store | None = None,
    ) -> None:
        self._node_id = node_id
        self._events = events
        self._status = status
        self._store = store
        self._refuses_writes: Callable[[], bool] = lambda: False
        self._mark_listeners: set[Callable[[], None]] = set()
        self._watchers: set[Wakeup] = set()  # one per WatchRecords stream
        self._event_marks: dict[int, Mark] = {}  # keyed by the event's sequence number
        self._last_checked_seq = 0  # `status_changed` has looked at the events up to this sequence number

    def set_manager(
        self,
        status: Callable[[], Status | None],
        store: Store | None,
        refuses_writes: Callable[[], bool] = lambda: False,
    ) -> None:
        """Switch to a manager's status and store, or to None when the node becomes a worker."""
        self._status = status
        self._store = store
        self._refuses_writes = refuses_writes
        self.status_changed()
        for wakeup in self._watchers:
            wakeup.set()

    def status_changed(self) -> None:
        """Wake the observers because the Raft status may have changed. Save a state summary for new Raft events."""
        if self._last_checked_seq != self._events.seq:
            if seq := self._events.first_seq_of_kinds(MARKED_KINDS, self._last_checked_seq):
                self._event_marks[seq] = self.mark()
                if len(self._event_marks) > EVENT_MARKS_MAX:
                    del self._event_marks[next(iter(self._event_marks))]
            self._last_checked_seq = self._events.seq
        for notify in self._mark_listeners:
            notify()

    def mark_saved_for(self, event: Event) -> Mark | None:
        """Return the mark that was saved when this event happened, if there is one."""
        mark = self._event_marks.get(event.seq)
        return None if mark is None else attrs.evolve(mark, time=event.time)

    def mark(self, previous: Mark | None = None) -> Mark:
        """Return a mark of the current state. `previous` is needed to notice that the log was truncated."""
        status = self._status()
        if status is None:  # a worker has no Raft state
            return Mark(self._node_id, time.time(), "", 0, "", 0, 0, 0, 0, (), False, None, None)
        truncated_from = status.last + 1 if previous is not None and status.last < previous.last else 0
        return Mark(
            node_id=self._node_id,
            time=time.time(),
            raft_role=str(status.role),
            term=status.term,
            leader_id=status.leader,
            last=status.last,
            commit=status.commit,
            applied=status.applied,
            first=status.first,
            heard=status.heard,
            holds_quorum=status.holds_quorum,
            timer_left_s=status.timer_left_s,
            timer_total_s=status.timer_total_s,
            truncated_from=truncated_from,
            vote=status.vote,
            refuses_writes=self._refuses_writes(),
        )

    async def observe(self, call: Observe) -> AsyncIterator[Mark | Event]:
        """Yield events and Raft state summaries until closed. Without `follow`, stop after the buffered events."""
        wakeup = Wakeup()
        status_changed = Wakeup()
        notify_changed = self._combine_wakeups(wakeup, status_changed)
        self._events.listen(wakeup.set)
        if call.marks:
            self._mark_listeners.add(notify_changed)
        # An `after_seq` of 0 asks for new events only, and -1 for all that are still buffered.
        seq = self._events.seq if call.after_seq == 0 else max(0, call.after_seq)
        mark: Mark | None = None
        mark_due = trio.current_time() if call.marks else float("inf")  # when to check next whether the state changed
        repeat_due = mark_due  # when a mark is sent even if nothing has changed
        try:
            while True:
                batch = self.events_after(seq, report_gap=call.after_seq >= 0)
                for event in batch:
                    # A saved mark is sent only if it is newer than the last one that the observer got.
                    if mark is not None and event.time > mark.time:
                        saved_mark = self.mark_saved_for(event)
                        if saved_mark is not None:
                            yield saved_mark
                            repeat_due = trio.current_time()  # the next mark must replace this older state
                    yield event
                    seq = event.seq
                if not call.follow and not batch:
                    return
                if not call.follow or len(batch) >= READER_EVENTS_MAX:
                    wakeup.set()  # more events may be buffered
                if trio.current_time() >= mark_due:
                    current = self.mark(mark)
                    if trio.current_time() >= repeat_due or _differs(mark, current):
                        mark = current
                        yield mark
                        repeat_due = trio.current_time() + IDLE_MARK_INTERVAL_S
                    mark_due = repeat_due
                    status_changed.clear()
                    await trio.sleep(MARK_INTERVAL_S)
                with trio.move_on_at(mark_due):
                    await wakeup.wait()
                if status_changed.is_set():
                    mark_due = trio.current_time()
        finally:
            self._events.unlisten(wakeup.set)
            self._mark_listeners.discard(notify_changed)

    @staticmethod
    def _combine_wakeups(first: Wakeup, second: Wakeup) -> Callable[[], None]:
        def notify() -> None:
            first.set()
            second.set()

        return notify

    def events_after(self, seq: int, *, report_gap: bool) -> list[Event]:
        """Return the next buffered events after `seq`. With `report_gap`, a `gap` event reports missed ones."""
        events = self._events.after(seq)
        if not events or not report_gap:
            return events
        missed = events[0].seq - seq - 1
        if missed > 0:
            text = f"events arrived too fast: {missed} missed"
            data = MissedEvents(missed=missed).as_dict()
            gap = Event(time.time(), events[0].node, events[0].seq - 1, EventKind.GAP.value, text, data=data)
            events.insert(0, gap)
        return events

    async def watch_records(self, call: WatchRecords) -> AsyncIterator[RecordsChanged]:
        """Yield all matching records and then their changes, until closed or until this node stops being a manager."""
        store = self._store
        if store is None:
            return
        wakeup = Wakeup()
        tables = frozenset(call.tables)
        watch = store.watch(after=call.after or None, tables=tables)
        watch.on_changes = wakeup.set
        self._watchers.add(wakeup)
        sent_at = trio.current_time()
        try:
            if not call.after:
                for answer in all_records(store, tables, call.prefix):
                    yield answer
            while self._store is store:
                changes = watch.take()
                index = store.index
                if isinstance(changes, Resync):
                    for answer in all_records(store, tables, call.prefix):
                        yield answer
                elif changes:
                    matching = wanted_changes(changes, call)
                    if matching:
                        build_answers = each_change if call.each else latest_changes
                        for answer in build_answers(matching, index):
                            yield answer
                        sent_at = trio.current_time()
                    elif call.each and trio.current_time() >= sent_at + PROGRESS_S:
                        yield RecordsChanged(index, False, ())
                        sent_at = trio.current_time()
                    interval_s = RECORDS_INTERVAL_S if call.each else _batch_interval_s(matching)
                    await trio.sleep(interval_s)
                else:
                    await wakeup.wait()
        finally:
            self._watchers.discard(wakeup)
            watch.close()
