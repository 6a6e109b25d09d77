"""Builds the updates for a record watcher: the full state, coalesced changes, or every change in sequence."""

from collections.abc import Iterator, Sequence
from typing import cast

from swarmtui.objects.records import TABLES, AnyRecord, KeyValue, Record
from swarmtui.store import Store
from swarmtui.store.watch import Change
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords

RECORDS_PER_ANSWER_MAX = 1_000
VALUES_BYTES_MAX = 1024 * 1024  # bytes of `kv` values in one answer of `each_change`


def all_records(store: Store, tables: frozenset[str], prefix: str) -> list[RecordsChanged]:
    """Return the answers that reset a watcher to all records of these tables whose ID has the prefix."""
    matching: list[Record] = []
    for table in sorted(tables):
        if table in TABLES:
            candidates = store.keys(prefix) if table == KeyValue.TABLE else store.all(TABLES[table])
            matching += [record for record in candidates if record.id.startswith(prefix)]
    records = cast(tuple[AnyRecord, ...], tuple(matching))
    answers = []
    # One answer is sent even if there are no records.
    for start in range(0, max(1, len(records)), RECORDS_PER_ANSWER_MAX):
        end = start + RECORDS_PER_ANSWER_MAX
        answers.append(RecordsChanged(store.index, start == 0, records[start:end], more=end < len(records)))
    return answers


def wanted_changes(changes: Sequence[Change], call: WatchRecords) -> list[Change]:
    """Return the changes that the call asks for.

    A node that lags behind the watcher has yet to apply some entries up to `call.after`. The watcher already has their
    changes, so they are dropped.
    """
    return [change for change in changes if change.index > call.after and change.id.startswith(call.prefix)]


def latest_changes(changes: Sequence[Change], index: int) -> Iterator[RecordsChanged]:
    """Yield one answer with only the latest state of each changed record. `changes` is complete up to `index`."""
    latest = {(change.table, change.id): change.after for change in changes}
    written = tuple(record for record in latest.values() if record is not None)
    removed = tuple(key for key, record in latest.items() if record is None)
    yield RecordsChanged(index, False, cast(tuple[AnyRecord, ...], written), removed)


def each_change(changes: Sequence[Change], index: int) -> Iterator[RecordsChanged]:
    """Yield every change up to `index`, in order.

    If one entry's changes span several answers, all but the last set `more`, so that a watcher never resumes in
    mid-entry.
    """
    written: list[AnyRecord] = []
    removed: list[tuple[str, str]] = []
    removed_at: list[int] = []
    values_bytes = 0
    for position, change in enumerate(changes):
        if change.after is None:
            removed.append((change.table, change.id))
            removed_at.append(change.index)
        else:
            written.append(cast(AnyRecord, change.after))
            if isinstance(change.after, KeyValue):
                values_bytes += len(change.after.value)
        following = changes[position + 1] if position + 1 < len(changes) else None
        is_full = len(written) + len(removed) >= RECORDS_PER_ANSWER_MAX or values_bytes >= VALUES_BYTES_MAX
        # The watcher applies an answer's removals after its writes, so a write that follows a removal needs a new one.
        if following is None or is_full or (removed and following.after is not None):
            more = following is not None and following.index == change.index
            reached_index = change.index if following is not None else index
            yield RecordsChanged(reached_index, False, tuple(written), tuple(removed), more, tuple(removed_at))
            written = []
            removed = []
            removed_at = []
            values_bytes = 0
