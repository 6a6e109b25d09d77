"""Finds each manager's value of an entry's key at a step of its story.

The history is too coarse for this, because all managers apply an entry within milliseconds. So a value is looked up by
the index that the manager has applied at that step.
"""

from collections.abc import Sequence

import attrs

from swarmtui.console.model.cluster_snapshot import NodeRow
from swarmtui.console.model.key_values import KeyValues, ValuePeriod
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.value_colours import UNSET, Value, ValueColours, assign_colours
from swarmtui.console.stories.entry_facts import EntryFacts
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import FollowedKey, StoryFrame

UNREAD_ENTRIES_MAX = 20  # how far a period is extended beyond the reads that it comes from


def followed_key(entry: EntryFacts, reports: Reports) -> FollowedKey | None:
    """Return the last key that the user used of those that the entry writes, or tries to write."""
    for known in reports.snapshot.used_keys:
        if _has_version_of(entry, known) or entry.contents.changes_key(known.key):
            return _followed(known, reports.log, entry.index if entry.is_committed else 0)
    return None


def last_used_key(reports: Reports) -> FollowedKey | None:
    """Return the key of the live chips, for a story that is not about one write to it."""
    known = reports.snapshot.key_values
    return None if known is None else _followed(known, reports.log, 0)


def _followed(known: KeyValues, log: LogCache, committed_index: int) -> FollowedKey:
    periods = tuple(_extended(period, known.key, log) for period in known.periods)
    return FollowedKey(attrs.evolve(known, periods=periods), committed_index)


def _has_version_of(entry: EntryFacts, known: KeyValues) -> bool:
    """Whether the key got a value from this entry, whose list of changes may leave that out."""
    versions = {period.first for period in known.periods if period.value != UNSET}
    return entry.is_committed and entry.index in versions


def _extended(period: ValuePeriod, key: str, log: LogCache) -> ValuePeriod:
    """Extend a period over the entries that leave the key alone. In a busy cluster, several lie between two reads."""
    first = period.first
    while period.first - first < UNREAD_ENTRIES_MAX and _leaves_key_alone(first, key, log):
        first -= 1
    last = period.last
    while last - period.last < UNREAD_ENTRIES_MAX and _leaves_key_alone(last + 1, key, log):
        last += 1
    return ValuePeriod(period.value, first, last)


def _leaves_key_alone(index: int, key: str, log: LogCache) -> bool:
    entry = log.committed_entry(index)
    return entry is not None and not entry.contents.may_change_key(key)


def values_in_frame(key: FollowedKey, frame: StoryFrame, nodes: Sequence[NodeRow]) -> dict[str, Value]:
    """Return the value of each of these nodes that is a manager, if it is known."""
    applied_by = frame.scene.entry.applied_by if frame.scene.entry else frozenset()
    indexes = {}
    for node in nodes:
        if node.name in frame.scene.applied:
            indexes[node.name] = frame.scene.applied[node.name]
        elif node.name in applied_by:
            indexes[node.name] = key.committed_index
        elif frame.has_history and node.is_manager:
            indexes[node.name] = min(node.applied, key.committed_index - 1) if key.committed_index else node.applied
    values = {name: key.values.value_at(index) for name, index in indexes.items()}
    return {name: value for name, value in values.items() if value is not None}


def colours_in_frame(key: FollowedKey, shown: Sequence[Value]) -> ValueColours:
    """Return the colours. Those of the values before and after the entry are the same in every step."""
    around_entry = map(key.values.value_at, (key.committed_index, key.committed_index - 1))
    return assign_colours([*filter(None, around_entry), *shown], key.values.colours)
