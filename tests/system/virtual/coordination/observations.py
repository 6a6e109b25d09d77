"""What the programs saw, and the promises that it must satisfy.

A counter's value is the list of its increments, each a unique word, so that a lost or repeated one can be named.
"""

from collections import Counter
from typing import NamedTuple

from swarmtui.client import Fence


class Write(NamedTuple):
    key: str
    word: str
    version: int


class Observations:
    def __init__(self) -> None:
        self.acknowledged: list[Write] = []
        self.refused: set[str] = set()  # the words of the writes that were said to have no effect
        self.quiet_spans: list[range] = []  # the versions in which, by some watch, no key has changed
        self.forgotten = range(0)  # the versions that a forced recovery may have lost
        self._fences: list[Fence] = []

    def check_new_holder(self, fence: Fence) -> None:
        """Fail if an earlier holder is still told that the lock is its own."""
        others = [other for other in self._fences if other.left_s() > 0 and other.version not in self.forgotten]
        assert not others, f"{fence} was acquired while {others[0]} had {others[0].left_s():.2f} s left"
        self._fences.append(fence)

    def check_counter(self, key: str, value: bytes) -> None:
        counts = Counter(value.decode().split())
        kept = [write for write in self.acknowledged if write.key == key and write.version not in self.forgotten]
        assert kept, f"no increment of {key} succeeded"
        lost = [write for write in kept if write.word not in counts]
        assert not lost, f"acknowledged increments are lost: {lost}"
        repeated = [word for word, count in counts.items() if count > 1]
        assert not repeated, f"increments of {key} were applied twice: {repeated}"
        applied = self.refused & counts.keys()
        assert not applied, f"refused increments of {key} were applied: {applied}"

    def check_gaps_were_announced(self) -> None:
        quiet_spans = set(self.quiet_spans)
        skipped = [write for write in self.acknowledged if any(write.version in span for span in quiet_spans)]
        assert not skipped, f"a watch skipped writes without announcing a gap: {skipped}"
