"""The recent changes of keys outlast a snapshot and other tables' changes, but not a recovery."""

import pytest

from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Create, Put, Remove, Transaction
from swarmtui.objects.records import Lease
from swarmtui.store import Store
from swarmtui.store.watch import Resync

CHANGES = [(2, "a", b"overwritten"), (3, "a", None)]


def apply(store, operation):
    store.apply(store.index + 1, 1, encode_transactions([encode(Transaction((operation,)))], 1.0))


@pytest.fixture
def store():
    store = Store()
    for operation in (Put("a", b"first"), Put("a", b"overwritten"), Remove("kv", "a")):
        apply(store, operation)
    return store


def restored(frozen):
    store = Store()
    store.restore(frozen.chunks())
    return store


def key_changes(store, after=1):
    changes = store.watch(after, tables=["kv"]).take()
    if isinstance(changes, Resync):
        return "gap"
    return [(change.index, change.id, change.after and change.after.value) for change in changes]


def test_the_history_of_keys_outlasts_one_snapshot_after_another(store):
    assert key_changes(restored(restored(store.freeze()).freeze())) == CHANGES


def test_other_tables_do_not_push_out_the_changes_of_keys(store, monkeypatch):
    monkeypatch.setattr("swarmtui.store.history.HISTORY_CHANGES_MAX", 3)
    for number in range(5):
        apply(store, Create(Lease(id=f"lease{number}")))
    assert key_changes(store) == CHANGES


def test_a_snapshot_without_the_history_gives_a_gap_and_has_no_deleted_value(store):
    frozen = store.freeze().without_history()
    assert b"overwritten" not in b"".join(frozen.chunks())
    assert key_changes(restored(frozen)) == "gap"


def test_a_watch_that_was_ahead_of_the_survivor_gets_a_gap_after_a_recovery(store):
    assert key_changes(restored(store.freeze().in_new_epoch(1000, 2)), after=5) == "gap"


def test_a_history_that_exceeds_a_block_is_left_out(store, monkeypatch):
    monkeypatch.setattr("swarmtui.store.snapshot.BLOCK_BYTES_MAX", 100)
    assert key_changes(restored(store.freeze())) == "gap"
