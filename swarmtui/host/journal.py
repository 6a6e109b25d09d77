"""Writes the host's journal of events, nodes, faults and records, and serves the journals of all local nodes."""

import contextlib
import time
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import trio

from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.objects.events import Event
from swarmtui.objects.events.timed_lines import line_has_class
from swarmtui.objects.records import AnyRecord
from swarmtui.storage.journal import Journal, Timed, read_journal
from swarmtui.wire.calls import PeerRole
from swarmtui.wire.host_calls import RECORDS_NOT_KEPT, JournalPiece
from swarmtui.wire.node_calls import RecordsChanged
from swarmtui.wire.rights import redact

BATCH_DELAY_S = 0.05
TASKS_MAX = 2_000  # a longer task list would fill much of the journal, and writing it would stall published ports


class HostJournal:
    """Appends new events, changed records and changed `facts`, such as the host's report, to the journal."""

    def __init__(
        self,
        journal: Journal,
        events: EventRing,
        facts: Callable[[], tuple[object, ...]],
        view: Callable[[], ManagerView],
    ) -> None:
        self._journal = journal
        self._events = events
        self._facts = facts
        self._view = view
        self._seq = 0  # the sequence number of the last event that was written
        self._written_facts: tuple[object, ...] = ()
        self._versions: dict[tuple[str, str], int] = {}  # of the written records, by table and ID
        self._changed = trio.Event()

    def on_change(self) -> None:
        """Schedule a write, because a record or a node's power state has changed."""
        self._changed.set()

    async def run(self) -> None:
        """Write changes in batches until cancelled."""
        with contextlib.closing(self._journal):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._follow_events)
                while True:
                    self._changed = trio.Event()
                    await self.write()
                    await self._changed.wait()
                    await trio.sleep(BATCH_DELAY_S)

    async def _follow_events(self) -> None:
        async for _ in self._events.read(-1):
            self.on_change()

    async def write(self) -> None:
        """Append everything that has changed since the last write."""
        await self._journal.write(time.time(), self._new_items(), self._full_state)

    def _full_state(self) -> Iterator[Timed]:
        """Return all facts and records again, and not only the changed ones, for the start of a new journal file."""
        self._written_facts = ()
        self._versions = {}
        return self._new_items()

    def _new_items(self) -> Iterator[Timed]:
        for event in self._events.after(self._seq):
            self._seq = event.seq
            yield event.time, event
        now = time.time()
        facts = self._facts()
        yield from ((now, fact) for fact in facts if fact not in self._written_facts)
        self._written_facts = facts
        if (change := self._changed_records()) is not None:
            yield now, change

    def _changed_records(self) -> RecordsChanged | None:
        """Return the records that changed since the last call, redacted as for an observer, or None if none did."""
        view = self._view()
        old_versions = self._versions
        if len(view.tasks) > TASKS_MAX:
            self._versions = {}
            return RECORDS_NOT_KEPT
        records: list[AnyRecord] = [*view.nodes.values(), *view.services.values(), *view.tasks.values()]
        if view.cluster is not None:
            records.append(view.cluster)
        self._versions = {(record.TABLE, record.id): record.version for record in records}
        if self._versions == old_versions:
            return None
        written = tuple(record for record in records if old_versions.get((record.TABLE, record.id)) != record.version)
        removed = tuple(key for key in old_versions if key not in self._versions)
        return redact(PeerRole.OBSERVER, RecordsChanged(view.index, not old_versions, written, removed))


async def stream_journal(directory: Path, *, events_only: bool) -> AsyncIterator[JournalPiece]:
    """Yield the journal in `directory` piece by piece. With `events_only`, omit the lines that are not events."""
    for lines in read_journal(directory):
        yield JournalPiece(b"".join(line for line in lines if not events_only or line_has_class(line, Event)))
        await trio.lowlevel.checkpoint()
