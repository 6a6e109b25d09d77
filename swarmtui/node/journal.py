"""Writes a node's events, status and latest log entries to its journal."""

import contextlib
import time
from collections.abc import Iterator

import trio

from swarmtui.node.answers import Answers
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.log_lines import log_lines
from swarmtui.node.wakeup import Wakeup
from swarmtui.storage.journal import Journal, Timed
from swarmtui.wire.node_calls import Mark

WRITE_DELAY_S = 0.05  # the delay after an event, so that journal writes do not slow down an election
# The time between two summaries of the node's state (`Mark`). To a reader, a longer pause would look like an outage.
MANAGER_INTERVAL_S = 0.5
WORKER_INTERVAL_S = 2.0
LOG_LINES_MAX = 12  # only the newest entries are journalled, which bounds the cost under load


class NodeJournal:
    """Writes to the journal what an observer of this node would see."""

    def __init__(self, journal: Journal, events: Events, answers: Answers) -> None:
        self._journal = journal
        self._events = events
        self._answers = answers
        self._last_event_seq = 0  # the sequence number of the last event that was written
        self._last_mark: Mark | None = None
        self._reported_configuration: object = None  # the Raft configuration when the last full report was written

    async def run(self) -> None:
        """Write to the journal after events, and periodically, until cancelled."""
        wakeup = Wakeup()
        self._events.listen(wakeup.set)
        with contextlib.closing(self._journal):
            while True:
                interval_s = WORKER_INTERVAL_S if self._answers.manager is None else MANAGER_INTERVAL_S
                with trio.move_on_after(interval_s):
                    await wakeup.wait()
                    await trio.sleep(WRITE_DELAY_S)
                wakeup.clear()
                await self.write()

    async def write(self) -> None:
        """Write everything that happened since the last write."""
        await self._journal.write(time.time(), self._new_items(), self._full_state_items)

    def _full_state_items(self) -> Iterator[Timed]:
        yield time.time(), self._answers.report()

    def _new_items(self) -> Iterator[Timed]:
        """Yield what is new since the last call: events, a summary of the Raft state, and log entries."""
        observers = self._answers.observers
        manager = self._answers.manager
        while events := observers.events_after(self._last_event_seq, report_gap=True):
            for event in events:
                if (saved_mark := observers.mark_saved_for(event)) is not None:
                    yield saved_mark.time, saved_mark
                yield event.time, event
            self._last_event_seq = events[-1].seq
        previous = self._last_mark
        mark = self._last_mark = observers.mark(previous)
        yield mark.time, mark
        if manager is None:
            return
        core = manager.consensus.core
        store = manager.consensus.store
        if previous is None or (previous.term, previous.last, previous.commit) != (mark.term, mark.last, mark.commit):
            journalled_commit = previous.commit if previous else 0
            first = max(journalled_commit, mark.last - LOG_LINES_MAX) + 1
            yield mark.time, log_lines(core, store, first, mark.last, mark.commit)
        # If the membership has changed, the last report is outdated.
        if core.members.current != self._reported_configuration:
            self._reported_configuration = core.members.current
            yield from self._full_state_items()
