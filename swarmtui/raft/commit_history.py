"""Records which members had an entry when this leader committed it. Used only to explain commits to the user."""

from bisect import bisect_left
from collections import deque
from collections.abc import Mapping
from operator import itemgetter

COMMITS_KEPT = 1000


class CommitHistory:
    def __init__(self) -> None:
        self._commits: deque[tuple[int, int, tuple[str, ...]]] = deque(maxlen=COMMITS_KEPT)

    def record_commit(self, old_commit: int, new_commit: int, matches: Mapping[str, int]) -> None:
        """Record the commit of entries (old_commit, new_commit]. `matches` has each member's matchIndex."""
        self._commits.append(
            (old_commit, new_commit, tuple([id for id, last in matches.items() if last >= new_commit]))
        )

    def find_commit(self, index: int) -> tuple[int, tuple[str, ...]]:
        """Return the commitIndex that first covered entry `index`, and the members that had reached it.

        Return (0, ()) if another leader committed the entry or the record has been dropped.
        """
        position = bisect_left(self._commits, index, key=itemgetter(1))
        if position == len(self._commits):
            return 0, ()
        after, counted, holders = self._commits[position]
        return (counted, holders) if after < index else (0, ())
