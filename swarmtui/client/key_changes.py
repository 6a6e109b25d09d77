"""Watches key changes in log order, across manager failures. No gap goes unreported.

After a failure, another manager resumes from the last reported index. Managers keep only some thousands of changes. If
the needed ones are gone, or the reader was too slow, a manager sends the current keys instead. They are compared with
the known ones, and the differences are marked `missed`.

A watch that began at a given version does not know which keys existed then, so it cannot name those that were deleted.
It ends the gap with a marker, which is a change without a key. A gap also ends with a marker if the keys show no
difference, or if the store went back to older values, as after `swarm init --force-new-cluster`. A watch after a
version that the log has not reached begins with a marker, because that version belongs to another cluster.
"""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from itertools import pairwise

import attrs
import trio

from swarmtui.client.errors import NoLeader, NoQuorum, NotReached
from swarmtui.client.following import Backoff, follow_records
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.requests.starting_watches import WatchStart
from swarmtui.client.streams import Stream
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import Consistency, GetKey, RecordsChanged, WatchRecords


@attrs.frozen
class KeyChange:
    """A change to a key. `record` is None for a deletion. `version` is the version of the change and never decreases.
    `missed` means that changes before this one may have been skipped. If `key` is "", some of them cannot be
    reported, so list the keys again. `more` means that the next change must be applied together with this one,
    because it has the same version or belongs to the same gap."""

    key: str
    record: KeyValue | None
    version: int = 0
    missed: bool = False
    more: bool = attrs.field(default=False, eq=False, repr=False, kw_only=True)


def watch_keys(state: ReplicatedState, prefix: str, after: int) -> Stream[KeyChange]:
    """Return the changes of keys with this prefix. See `Keys.watch`."""
    if not trio.lowlevel.in_trio_run():  # a worker thread of a trio program
        return trio.from_thread.run_sync(watch_keys, state, prefix, after, trio_token=state.connections.token)
    if after:
        return Stream(state.connections, _changes_after(state, prefix, after))
    reader = ChangeReader(prefix, 0)
    start = state.starting_watches.add(reader.start_after)
    stream = Stream(state.connections, _changes_from_now(state, reader, start))
    stream.start()
    return stream


async def _changes_from_now(
    state: ReplicatedState, reader: ChangeReader, start: WatchStart
) -> AsyncGenerator[list[KeyChange]]:
    """Yield batches of changes. The first is yielded, even if it is empty, once the watch has its starting point."""
    async with aclosing(_follow_changes(state, reader)) as batches:
        try:
            first_batch = await anext(batches)
        finally:
            state.starting_watches.finish(start)
        yield first_batch
        async for batch in batches:
            yield batch


async def _changes_after(state: ReplicatedState, prefix: str, after: int) -> AsyncGenerator[list[KeyChange]]:
    start = await _limit_to_log(state, after)
    if start < after:
        yield [KeyChange("", None, start, missed=True)]
    async with aclosing(_follow_changes(state, ChangeReader(prefix, start))) as batches:
        async for batch in batches:
            yield batch


async def _follow_changes(state: ReplicatedState, reader: ChangeReader) -> AsyncGenerator[list[KeyChange]]:
    """Yield the changes of each complete update, from one manager after another."""
    backoff = Backoff()
    while True:
        async with aclosing(follow_records(state.search, reader.begin_stream())) as parts:
            async for part in parts:
                if reader.needs_new_stream:
                    break
                changes = reader.receive(part)
                if not part.more:
                    yield changes
        await backoff.sleep()


async def _limit_to_log(state: ReplicatedState, version: int) -> int:
    """Return `version` if the log has reached it, or else the log's last index.

    A manager that lags cannot tell where the log ends. So an index below `version` is believed only if a quorum has
    confirmed it, and until then the read is repeated.
    """
    backoff = Backoff()
    while True:
        with suppress(NoLeader, NoQuorum, NotReached):
            read = await state.read(GetKey("", Consistency.VIEW))
            if read.index >= version or not read.stale:
                return min(version, read.index)
        await backoff.sleep()


class ChangeReader:
    """Turns the streams of successive managers into one sequence of changes. It does no I/O."""

    def __init__(self, prefix: str, after: int) -> None:
        self.needs_new_stream = False  # the current one would start too late
        self._prefix = prefix
        self._version = after  # all changes up to here are reported
        self._keys: dict[str, int] = {}  # the version of each key that is known to exist at that version
        self._knows_all_keys = False
        self._parts: list[RecordsChanged] = []  # of an update that is not complete yet

    def start_after(self, version: int) -> None:
        """Give a watch from now its starting point, before a manager has done so."""
        if self._parts:  # the manager's starting point has arrived, though not all of its keys
            self._version = self._parts[0].index
        else:
            self._version = version
            self.needs_new_stream = True

    def begin_stream(self) -> WatchRecords:
        """Return the call that continues the watch. An incomplete update of the previous stream is dropped."""
        self._parts = []
        self.needs_new_stream = False
        return WatchRecords((KeyValue.TABLE,), self._prefix, after=self._version, each=True)

    def receive(self, part: RecordsChanged) -> list[KeyChange]:
        """Take the stream's next item, and return the changes that it completes."""
        if part.reset:
            self._parts = []
        self._parts.append(part)
        if part.more:
            return []
        parts, self._parts = self._parts, []
        if part.index < self._version:
            return []  # this manager is behind the previous one
        changes = self._skip_to(parts) if parts[0].reset else self._follow(parts)
        self._version = part.index
        return _with_more(changes)

    def _follow(self, parts: Sequence[RecordsChanged]) -> list[KeyChange]:
        """Take an update that continues from the last one, and return its changes."""
        changes = []
        for part in parts:
            changes += [KeyChange(key.id, key, key.version) for key in _key_records(part)]
            # If the manager does not say when each key was removed, use the index of the whole update.
            versions = part.removed_at or (part.index,) * len(part.removed)
            changes += [KeyChange(id, None, version) for (_, id), version in zip(part.removed, versions, strict=False)]
        for change in changes:
            if change.record is None:
                self._keys.pop(change.key, None)
            else:
                self._keys[change.key] = change.version
        return changes

    def _skip_to(self, parts: Sequence[RecordsChanged]) -> list[KeyChange]:
        """Take a full list of the current keys, and return the changes that stand for the gap before it."""
        current_keys = [*_key_records(part) for part in parts]
        index = parts[-1].index
        previous_versions = self._keys
        knew_all_keys = self._knows_all_keys
        self._keys = {key.id: key.version for key in current_keys}
        self._knows_all_keys = True
        if self._version in (0, index):
            return []  # the watch starts here, or nothing has happened since
        written = sorted((key for key in current_keys if key.version > self._version), key=lambda key: key.version)
        changes = [KeyChange(key.id, key, key.version, missed=True) for key in written]
        changes += [
            KeyChange(id, None, index, missed=True) for id in sorted(previous_versions.keys() - self._keys.keys())
        ]
        # A key at an old version should already be known at just that version. If it is not, the store was set back.
        went_back = any(
            key.version <= self._version and key.version != previous_versions.get(key.id) for key in current_keys
        )
        if went_back or not changes or not knew_all_keys:
            changes.append(KeyChange("", None, index, missed=True))
        return changes


def _with_more(changes: Sequence[KeyChange]) -> list[KeyChange]:
    """Set `more` in the changes of a complete update. No version and no gap continues in the next update."""
    marked = [
        attrs.evolve(change, more=True) if change.missed or change.version == following.version else change
        for change, following in pairwise(changes)
    ]
    return [*marked, *changes[-1:]]


def _key_records(part: RecordsChanged) -> list[KeyValue]:
    return [record for record in part.records if isinstance(record, KeyValue)]
