"""Watches key changes in log order, across manager failures.

After a failure, another manager resumes from the last reported index. Managers keep only some thousands of changes. If
the needed ones are gone, or the reader was too slow, the current keys are compared with the reported ones, and the
differences are marked `missed`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence

import attrs

from swarmtui.client.following import Backoff, follow_records
from swarmtui.client.routing.connections import Connections
from swarmtui.objects.records import KeyValue
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords


@attrs.frozen
class KeyChange:
    """A change to a key. `record` is None for a deletion. `version` is the version of the change and never decreases.
    `missed` means that changes before this one may have been skipped."""

    key: str
    record: KeyValue | None
    version: int = 0
    missed: bool = False


async def watch_keys(cluster: Connections, prefix: str, after: int) -> AsyncIterator[KeyChange]:
    """Yield the changes of keys with this prefix. See `Keys.watch`."""
    reader, backoff = _ReaderState(after), Backoff()
    while True:
        call = WatchRecords((KeyValue.TABLE,), prefix, after=reader.version, each=True)
        parts: list[RecordsChanged] = []
        async for part in follow_records(cluster, call):
            parts = [part] if part.reset else [*parts, part]
            if not part.more:
                for change in reader.advance(parts):
                    yield change
                parts = []
        await backoff.sleep()


class _ReaderState:
    """What the reader has received: all changes up to `version`, and the keys that existed then."""

    def __init__(self, after: int) -> None:
        self.version = after
        self._keys: dict[str, int] = {}  # the version of each key

    def advance(self, parts: Sequence[RecordsChanged]) -> Iterator[KeyChange]:
        """Record one update, which may consist of several `parts`, and yield the changes that are new."""
        if parts[-1].index < self.version:
            return  # this manager is behind the previous one
        changes = self._diff_with_reset(parts) if parts[0].reset else self._listed_changes(parts)
        self.version = max(self.version, parts[-1].index)
        for change in changes:
            if change.record is None:
                self._keys.pop(change.key, None)
            else:
                self._keys[change.key] = change.version
        yield from changes

    @staticmethod
    def _listed_changes(parts: Sequence[RecordsChanged]) -> list[KeyChange]:
        changes = []
        for part in parts:
            changes += [KeyChange(key.id, key, key.version) for key in _key_records(part)]
            versions = part.removed_at or (part.index,) * len(part.removed)
            changes += [KeyChange(id, None, at) for (_, id), at in zip(part.removed, versions, strict=False)]
        return changes

    def _diff_with_reset(self, parts: Sequence[RecordsChanged]) -> list[KeyChange]:
        """Return the differences between a full list of the current keys and the keys that the reader knows."""
        found = {key.id: key for part in parts for key in _key_records(part)}
        if not self.version:
            self._keys = {id: key.version for id, key in found.items()}
            return []  # the watch starts here
        changed = [key for key in found.values() if key.version > self.version]
        by_version = sorted(changed, key=lambda key: key.version)
        changes = [KeyChange(key.id, key, key.version, missed=True) for key in by_version]
        return changes + [KeyChange(id, None, parts[-1].index, missed=True) for id in self._keys.keys() - found.keys()]


def _key_records(part: RecordsChanged) -> list[KeyValue]:
    return [record for record in part.records if isinstance(record, KeyValue)]
