"""A sharded map of the `kv` rows, with cheap immutable views that any thread can read.

A view shares the live dictionaries instead of copying a million rows. Before a write replaces or removes a row, it
saves the old row in each view that includes it. A view uses its saved row wherever the live one is missing or has a
newer `version`.

Rows are spread over PARTS dictionaries by hash, because resizing or freeing a single huge dictionary would cause a long
pause. A sorted index of the keys serves prefix listings, and lets snapshots be written and read without sorting.

A full garbage collection would visit every row of these dictionaries, so a node calls `gc.freeze` once they exist.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from operator import ge
from weakref import ref

from swarmtui.objects.records import KeyValue
from swarmtui.store.ordered import FrozenKeys, SortedKeys

PARTS = 256  # a power of two; with a million keys, each dictionary holds 4000 and is freed in a millisecond
ROWS_PER_STEP = 2_048  # `release_incrementally` yields after freeing at least this many rows
BLOCKS_PER_STEP = 32  # blocks of keys to release per step

_MASK = PARTS - 1

Part = dict[str, KeyValue]


def _empty_parts() -> list[Part]:
    return [{} for _ in range(PARTS)]


class FrozenShards(Mapping[str, KeyValue]):
    """A view of the rows at `index`. `preserved` holds the rows that have been replaced or removed since."""

    def __init__(self, parts: list[Part], index: int, length: int, order: FrozenKeys) -> None:
        self.parts = parts
        self.index = index
        self.length = length
        self.order = order
        self.preserved = _empty_parts()
        self.is_released = False
        self.reusable_map: Shards | None = None  # the underlying map, if `thaw` may reuse it

    def __getitem__(self, key: str) -> KeyValue:
        number = hash(key) & _MASK
        row = self.parts[number].get(key)
        return self.preserved[number][key] if row is None or row.version > self.index else row

    def __iter__(self) -> Iterator[str]:
        return chain.from_iterable(self.order.blocks)

    def __len__(self) -> int:
        return self.length

    def rows(self) -> Iterator[list[KeyValue]]:
        """Yield the rows in key order, one block at a time."""
        for block in self.order.blocks:
            yield [self[key] for key in block]

    def reuse_equal_rows(self, keys: Sequence[str], rows: Sequence[KeyValue]) -> list[KeyValue]:
        """Return `rows`, replacing each one with this view's equal row, if it has one, to share memory."""
        parts = self.parts
        shared_rows = []
        for key, row in zip(keys, rows, strict=True):
            existing = parts[hash(key) & _MASK].get(key)
            shared_rows.append(existing if existing == row else row)
        return shared_rows

    def thaw(self) -> Shards:
        """Return a mutable map of these rows: the original one if this view came from `finish`, or else a copy."""
        reusable_map = self.reusable_map
        self.reusable_map = None
        if reusable_map is None:
            reusable_map = Shards()
            for block, rows in zip(self.order.blocks, self.rows(), strict=True):
                reusable_map.extend(list(block), rows)
        return reusable_map

    def release_incrementally(self) -> Iterator[None]:
        """Release the view's memory in small steps, yielding after each.

        Freeing a million rows at once would hold the GIL for a third of a second. Each dictionary is replaced rather
        than removed, because a concurrent write may still save a row in it.
        """
        self.is_released = True
        self.reusable_map = None
        for parts in (self.preserved, self.parts):
            freed_count = 0
            for number in range(PARTS):
                freed_count += len(parts[number])
                parts[number] = {}
                if freed_count >= ROWS_PER_STEP:
                    freed_count = 0
                    yield
        while self.order.blocks:
            del self.order.blocks[-BLOCKS_PER_STEP:], self.order.last[-BLOCKS_PER_STEP:]
            yield


class Shards:
    """The live `kv` rows, spread over PARTS dictionaries. `length` is the number of rows."""

    def __init__(self) -> None:
        self._parts = _empty_parts()
        self.length = 0
        self._order = SortedKeys()
        self._views: list[ref[FrozenShards]] = []

    def __getitem__(self, key: str) -> KeyValue:
        return self._parts[hash(key) & _MASK][key]

    def get(self, key: str) -> KeyValue | None:
        return self._parts[hash(key) & _MASK].get(key)

    def put(self, key: str, row: KeyValue) -> KeyValue | None:
        """Write a row and return the one that it replaces, if any."""
        part = self._parts[hash(key) & _MASK]
        before = part.get(key)
        if before is not None and self.has_frozen_views:
            self.preserve_for_snapshots(before)
        part[key] = row
        if before is None:
            self.length += 1
            self._order.add(key)
        return before

    @property
    def has_frozen_views(self) -> bool:
        """Whether any frozen view of these rows is still in use."""
        if self._views:
            live_views = []
            for view in self._views:
                frozen = view()
                if frozen is not None and not frozen.is_released:
                    live_views.append(view)
            self._views = live_views
        return bool(self._views)

    def preserve_for_snapshots(self, row: KeyValue) -> None:
        """Save a row in the frozen views that include it. Call this before the row is replaced."""
        for view in self._views:
            frozen = view()
            if frozen is not None and row.version <= frozen.index:
                frozen.preserved[hash(row.id) & _MASK][row.id] = row

    def extend(self, keys: Sequence[str], rows: Sequence[KeyValue]) -> None:
        """Add rows with new keys. This is fast if the keys are sorted and follow all existing ones."""
        # The last condition is true if any key does not sort before the next one.
        if not keys or not self._order.sorts_last(keys[0]) or any(map(ge, keys, keys[1:], strict=False)):
            for key, row in zip(keys, rows, strict=True):
                self.put(key, row)
            return
        parts = self._parts
        for key, row in zip(keys, rows, strict=True):
            parts[hash(key) & _MASK][key] = row
        self.length += len(keys)
        self._order.extend(keys)

    def remove(self, key: str) -> None:
        part = self._parts[hash(key) & _MASK]
        if self.has_frozen_views:
            self.preserve_for_snapshots(part[key])
        del part[key]
        self.length -= 1
        self._order.remove(key)

    def with_prefix(self, prefix: str) -> list[str]:
        """Return the keys with this prefix, in order."""
        return list(self._order.with_prefix(prefix))

    def __iter__(self) -> Iterator[str]:
        return chain.from_iterable(self._parts)

    def freeze(self, index: int) -> FrozenShards:
        """Return a view of the current rows. All later writes must have versions above `index`."""
        frozen = FrozenShards(self._parts.copy(), index, self.length, self._order.freeze())
        self._views.append(ref(frozen))
        return frozen

    def finish(self, index: int) -> FrozenShards:
        """Like `freeze`, but the caller gives up this map, so that `thaw` can reuse it without copying."""
        frozen = self.freeze(index)
        frozen.reusable_map = self
        return frozen
