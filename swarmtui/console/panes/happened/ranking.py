"""Shares the rows of "What happened" among its items, by rank. These are pure functions.

An item has one rank for its first row, and one for its details. The rows are given out in the order of these ranks
until none is left. The items that got any are shown in the order in which they were listed.
"""

import enum
from collections.abc import Callable, Sequence

import attrs

from swarmtui.console.drawing.ink import Line


class Rank(enum.IntEnum):
    """What gets a row first."""

    HEADLINE = enum.auto()  # the newest banner, or why the screen is not live
    FIRST_FAULT = enum.auto()
    PROBLEM = enum.auto()
    PROBLEM_DETAILS = enum.auto()
    OTHER_FAULTS = enum.auto()
    FAULT_WARNINGS = enum.auto()
    LASTING_FAULTS = enum.auto()  # the earlier banners of faults that have not ended, if locks compete with them
    LOCKS = enum.auto()
    CONSEQUENCES = enum.auto()
    HINT = enum.auto()
    HISTORY = enum.auto()
    LOCK_DETAILS = enum.auto()
    GAPS = enum.auto()
    HISTORY_DETAILS = enum.auto()


@attrs.frozen
class Item:
    """A banner, fault, problem or hint. `draw` returns at least `rows_min` rows, and at most as many as it is given."""

    rank: Rank
    details_rank: Rank
    draw: Callable[[int], list[Line]]
    rows_min: int = 1
    wants_gap: bool = False  # whether a blank row should separate it from the items above


def fit_items(items: Sequence[Item], room: int) -> list[Line]:
    """Return at most `room` rows. Each item is drawn once, when it is known how many rows it may have."""
    spare = room
    kept: dict[int, list[Line]] = {}  # by the item's position
    with_gap = set()
    for rank in Rank:
        for position, item in enumerate(items):
            if rank is item.rank and item.rows_min <= spare:
                kept[position] = []
                spare -= item.rows_min
            if position not in kept:
                continue
            if rank is item.details_rank:
                kept[position] = item.draw(item.rows_min + spare)
                spare -= len(kept[position]) - item.rows_min
            if rank is Rank.GAPS and item.wants_gap and position > min(kept) and spare > 0:
                with_gap.add(position)
                spare -= 1
    rows: list[Line] = []
    for position in sorted(kept):
        if position in with_gap:
            rows.append(())
        rows += kept[position]
    return rows
