"""A sorted set of strings with efficient prefix lookup.

The strings are stored in consecutive sorted blocks of at most BLOCK_MAX. Adding or removing one rebuilds only its
block, which takes microseconds. A frozen copy shares the blocks.

A block is a tuple, because the garbage collector does not track a tuple of strings. With lists, each full collection
would visit every string.
"""

from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence

import attrs

BLOCK_MAX = 85  # each change copies a block

Block = tuple[str, ...]


@attrs.frozen
class FrozenKeys:
    """An immutable copy of the blocks. `last[i]` is the last string of `blocks[i]`."""

    blocks: list[Block] = attrs.Factory(list)
    last: list[str] = attrs.Factory(list)


class SortedKeys:
    """A sorted set of strings. No block is empty, and `_last[i]` is the last string of `_blocks[i]`."""

    def __init__(self, frozen: FrozenKeys = FrozenKeys()) -> None:
        self._blocks = frozen.blocks.copy()
        self._last = frozen.last.copy()

    def add(self, key: str) -> None:
        """Add a string that is not in the set yet. This is fastest if it sorts last."""
        if self.sorts_last(key):
            self._append(key)
            return
        position = bisect_left(self._last, key)
        keys = list(self._blocks[position])
        insort(keys, key)
        if len(keys) <= BLOCK_MAX:
            self._blocks[position] = tuple(keys)
        else:
            half = len(keys) // 2
            self._blocks[position] = tuple(keys[half:])
            self._insert(position, keys[:half])

    def _append(self, key: str) -> None:
        """Add a string that sorts last. A full block is not split; a new one is started."""
        if self._blocks and len(self._blocks[-1]) < BLOCK_MAX:
            self._blocks[-1] += (key,)
            self._last[-1] = key
        else:
            self._insert(len(self._blocks), (key,))

    def sorts_last(self, key: str) -> bool:
        """Whether the string sorts after all those in the set."""
        return not self._last or key > self._last[-1]

    def extend(self, keys: Sequence[str]) -> None:
        """Add sorted, distinct strings that all sort after the existing ones."""
        appended_count = 0
        if self._blocks and len(self._blocks[-1]) < BLOCK_MAX:
            appended_count = min(BLOCK_MAX - len(self._blocks[-1]), len(keys))
            self._blocks[-1] += tuple(keys[:appended_count])
            self._last[-1] = keys[appended_count - 1]
        for start in range(appended_count, len(keys), BLOCK_MAX):
            self._insert(len(self._blocks), keys[start : start + BLOCK_MAX])

    def remove(self, key: str) -> None:
        """Remove a string, which must be in the set."""
        position = bisect_left(self._last, key)
        keys = list(self._blocks[position])
        del keys[bisect_left(keys, key)]
        if keys:
            self._blocks[position] = tuple(keys)
            self._last[position] = keys[-1]
        else:
            del self._blocks[position], self._last[position]

    def _insert(self, position: int, keys: Sequence[str]) -> None:
        self._blocks.insert(position, tuple(keys))
        self._last.insert(position, keys[-1])

    def freeze(self) -> FrozenKeys:
        """Return an immutable copy that shares the blocks."""
        return FrozenKeys(self._blocks.copy(), self._last.copy())

    def with_prefix(self, prefix: str) -> Iterator[str]:
        """Yield the strings with this prefix, in order. The set must not change during the iteration."""
        for block in self._blocks[bisect_left(self._last, prefix) :]:
            for key in block:
                if key.startswith(prefix):
                    yield key
                elif key > prefix:
                    return
