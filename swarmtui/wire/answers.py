"""Splits long lists of records into several responses and joins them again.

A part is small enough to be encoded between two heartbeats. Its size is estimated, because finding it out by encoding
the whole list would take the very time that the split is meant to save.
"""

from collections.abc import Iterator, Sequence

import attrs

from swarmtui.objects.programs import texts_of
from swarmtui.objects.records import AnyRecord, Config, KeyValue, Secret, Service, Task
from swarmtui.objects.specs import TaskSpec
from swarmtui.wire.node_calls import Records, RecordsChanged

RECORDS_PER_PART = 1_000
PART_BYTES = 1024 * 1024  # a part ends with the record that takes it to this size
RECORDS_MAX = 2_000_000  # in one joined answer

SPLITTABLE = (Records, RecordsChanged)
"""The answer types that can be split into several parts."""


def split(answer: Records | RecordsChanged) -> Iterator[tuple[Records | RecordsChanged, bool]]:
    """Yield parts that, read in sequence, mean the same as the answer. With each, yield whether more follow."""
    records = answer.records
    start = 0
    while (end := _end_of_part(records, start)) < len(records):
        yield _part(answer, start, end), True
        start = end
    last_part = _part(answer, start, end) if start else answer
    yield last_part, False


def split_in_half(answer: Records | RecordsChanged) -> list[Records | RecordsChanged]:
    """Split a part that turned out to be larger than estimated."""
    middle = len(answer.records) // 2
    return [_part(answer, 0, middle), _part(answer, middle, len(answer.records))]


def join_records(parts: Sequence[Records]) -> Records:
    return attrs.evolve(parts[0], records=tuple(record for part in parts for record in part.records))


def _part(answer: Records | RecordsChanged, start: int, end: int) -> Records | RecordsChanged:
    """Return the part of the answer that has the records from `start` up to `end`. Only the first part resets."""
    records = answer.records[start:end]
    if isinstance(answer, Records):
        return attrs.evolve(answer, records=records)
    part = attrs.evolve(answer, records=records, reset=answer.reset and not start)
    if end == len(answer.records):
        return part
    return attrs.evolve(part, removed=(), removed_at=(), more=True)  # only the last part has the removals


def _end_of_part(records: Sequence[AnyRecord], start: int) -> int:
    """Return the index after the last record of the part that begins at `start`."""
    end = start
    size = 0
    for record in records[start : start + RECORDS_PER_PART]:
        end += 1
        size += _estimate_bytes(record)
        if size >= PART_BYTES:
            break
    return end


def _estimate_bytes(record: AnyRecord) -> int:
    """Return the size of those of a record's fields that users make large."""
    if isinstance(record, KeyValue):
        return len(record.value)
    if isinstance(record, Task):
        return _text_bytes(record.spec)
    if isinstance(record, Service):
        specs = (record.spec, record.previous_spec, record.file_spec)
        return sum(_text_bytes(spec.task_template) for spec in specs if spec is not None)
    return len(record.data) if isinstance(record, Secret | Config) else 0


def _text_bytes(spec: TaskSpec) -> int:
    return sum(map(len, texts_of(spec.container_spec)))
