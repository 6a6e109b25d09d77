"""A sorted set of strings with efficient prefix lookup.

The strings are stored in consecutive sorted blocks of at most BLOCK_MAX. Adding or removing one rebuilds only its
block, which takes microseconds. A frozen copy shares the blocks, which are copied on write.

A block is a dict without values, because the garbage collector does not track dicts of strings. Scanning lists of a
million strings would take it a tenth of a second.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence

import attrs

BLOCK_MAX = 85  # the capacity of a dict with 128 slots

Block = dict[str, None]


@attrs.frozen
class FrozenTexts:
    """An immutable copy of the blocks. `last[i]` is the last string of `blocks[i]`."""

    blocks: list[Block] = attrs.Factory(list)
    last: list[str] = attrs.Factory(list)


class OrderedTexts:
    """A sorted set of strings. No block is empty, and `_last[i]` is the last string of `_blocks[i]`."""

    def __init__(self, frozen: FrozenTexts = FrozenTexts()) -> None:
        self._blocks = frozen.blocks.copy()
        self._last = frozen.last.copy()
        self._shared = bytearray(b"\x01" * len(self._blocks))

    def add(self, text: str) -> None:
        """Add a string that is not in the set yet. This is fastest if it sorts last."""
        if self.comes_last(text):
            self._append(text)
            return
        at = bisect_left(self._last, text)
        texts = list(self._blocks[at])
        insort(texts, text)
        if len(texts) <= BLOCK_MAX:
            self._replace(at, texts)
        else:
            half = len(texts) // 2
            self._replace(at, texts[half:])
            self._insert(at, texts[:half])

    def _append(self, text: str) -> None:
        """Add a string that sorts last. Unlike splitting, this leaves full blocks behind."""
        if self._blocks and len(self._blocks[-1]) < BLOCK_MAX:
            self._own_last()[text] = None
            self._last[-1] = text
        else:
            self._insert(len(self._blocks), (text,))

    def comes_last(self, text: str) -> bool:
        """Whether the string sorts after all those in the set."""
        return not self._last or text > self._last[-1]

    def extend(self, texts: Sequence[str]) -> None:
        """Add sorted, distinct strings that all sort after the existing ones."""
        taken = 0
        if self._blocks and len(self._blocks[-1]) < BLOCK_MAX:
            taken = min(BLOCK_MAX - len(self._blocks[-1]), len(texts))
            self._own_last().update(dict.fromkeys(texts[:taken]))
            self._last[-1] = texts[taken - 1]
        for start in range(taken, len(texts), BLOCK_MAX):
            self._insert(len(self._blocks), texts[start : start + BLOCK_MAX])

    def remove(self, text: str) -> None:
        """Remove a string, which must be in the set."""
        at = bisect_left(self._last, text)
        texts = list(self._blocks[at])
        del texts[bisect_left(texts, text)]
        if texts:
            self._replace(at, texts)
            self._last[at] = texts[-1]
        else:
            del self._blocks[at], self._last[at], self._shared[at]

    def _replace(self, at: int, texts: Sequence[str]) -> None:
        self._blocks[at] = dict.fromkeys(texts)
        self._shared[at] = 0

    def _insert(self, at: int, texts: Sequence[str]) -> None:
        self._blocks.insert(at, dict.fromkeys(texts))
        self._last.insert(at, texts[-1])
        self._shared.insert(at, 0)

    def _own_last(self) -> Block:
        if self._shared[-1]:
            self._blocks[-1] = self._blocks[-1].copy()
            self._shared[-1] = 0
        return self._blocks[-1]

    def freeze(self) -> FrozenTexts:
        """Return an immutable copy that shares the blocks."""
        self._shared = bytearray(b"\x01" * len(self._blocks))
        return FrozenTexts(self._blocks.copy(), self._last.copy())

    def beginning_with(self, prefix: str) -> Iterator[str]:
        """Yield the strings with this prefix, in order. The set must not change during the iteration."""
        for block in self._blocks[bisect_left(self._last, prefix) :]:
            for text in block:
                if text.startswith(prefix):
                    yield text
                elif text > prefix:
                    return
