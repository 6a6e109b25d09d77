"""Who had an entry when this node, as the leader, committed it. For people who ask why; consensus never reads it."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Mapping
from operator import itemgetter

COMMITS_KEPT = 1000


class CommitHistory:
    def __init__(self) -> None:
        self._commits: deque[tuple[int, int, tuple[str, ...]]] = deque(maxlen=COMMITS_KEPT)

    def note(self, after: int, index: int, held: Mapping[str, int]) -> None:
        """Entries behind `after` up to `index` are committed now; `held` is how far each member has the log."""
        self._commits.append((after, index, tuple([id for id, last in held.items() if last >= index])))

    def commit_of(self, index: int) -> tuple[int, tuple[str, ...]]:
        """The entry whose copies were counted to commit this one, and who had it.

        (0, ()) if another leader committed it, or too long ago.
        """
        position = bisect_left(self._commits, index, key=itemgetter(1))
        if position == len(self._commits):
            return 0, ()
        after, counted, holders = self._commits[position]
        return (counted, holders) if after < index else (0, ())
