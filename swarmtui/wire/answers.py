"""Splits long lists of records into several responses and joins them again."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.wire.node_calls import Records, RecordsChanged

RECORDS_PER_PART = 1_000
RECORDS_MAX = 2_000_000  # in one joined answer

SPLITTABLE = (Records, RecordsChanged)
"""The answer types that can be split into several parts."""


def split_in_half(answer: Records | RecordsChanged) -> list[Records | RecordsChanged]:
    """Split an answer into two that, read in sequence, mean the same."""
    middle = len(answer.records) // 2
    first, second = answer.records[:middle], answer.records[middle:]
    if isinstance(answer, Records):
        return [attrs.evolve(answer, records=first), attrs.evolve(answer, records=second)]
    return [
        attrs.evolve(answer, records=first, removed=(), more=True),
        attrs.evolve(answer, records=second, reset=False),
    ]


def join_records(parts: Sequence[Records]) -> Records:
    return attrs.evolve(parts[0], records=tuple(record for part in parts for record in part.records))
