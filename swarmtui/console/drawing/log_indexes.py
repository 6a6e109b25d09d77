"""Chooses the indexes that a diagram of logs has room for. `log_boxes` draws them, with `…` for the others.

After those that the caller wants most, it takes the indexes at which a log ends, stops being committed, changes its
term or begins, then their neighbours, and then the newest ones.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import chain
from typing import Protocol

from swarmtui.console.drawing.log_boxes import ELISION

TERM_CHANGES_SHOWN = 2


class LogBounds(Protocol):
    @property
    def first(self) -> int: ...
    @property
    def last(self) -> int: ...
    @property
    def commit(self) -> int: ...


def choose_indexes(
    logs: Sequence[LogBounds],
    end: int,
    *,
    wanted: Iterable[Iterable[int]],
    term_starts: Iterable[int],
    width: int,
    width_of: Callable[[int], int],
) -> list[int]:
    """Return indexes up to `end` whose boxes fit in `width`, in ascending order.

    `wanted` has groups of indexes, the most important first. A group is taken whole or not at all.
    """
    logs = [log for log in logs if log.last]
    first = max(1, min((log.first for log in logs), default=1))
    landmarks = _landmarks(logs, term_starts, first)
    context = [(landmark[0] - 1, landmark[-1] + 1) for landmark in landmarks]

    def fits(indexes: set[int]) -> bool:
        elisions = sum(index - 1 not in indexes for index in indexes) - 1  # one between each two runs of indexes
        return sum(map(width_of, indexes)) + elisions * len(ELISION) <= width

    shown: set[int] = set()
    for group in chain(wanted, landmarks, context):
        extended = shown.union(index for index in group if first <= index <= end)
        if fits(extended):
            shown = extended
    for index in range(end, first - 1, -1):
        if index not in shown:
            if not fits(shown | {index}):
                break
            shown.add(index)
    return sorted(shown)


def _landmarks(logs: Sequence[LogBounds], term_starts: Iterable[int], first: int) -> list[tuple[int, ...]]:
    landmarks: list[tuple[int, ...]] = [  # a log's last committed entry, and up to two entries after it
        (log.commit, log.commit + 1, min(log.last, log.commit + 2)) for log in logs if log.last > log.commit
    ]
    landmarks += [(log.last, log.last + 1) for log in logs]
    landmarks += [(start - 1, start) for start in sorted(term_starts, reverse=True)[:TERM_CHANGES_SHOWN]]
    compacted = max((log.first for log in logs), default=1) - 1  # the newest entry that a snapshot has replaced
    if compacted >= first:
        landmarks.append((compacted, compacted + 1))
    return landmarks
