"""An entry's fields say what it does, whatever its keys and values look like."""

import pytest

from swarmtui.objects import older_wording
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.entry_contents import KeyChange, LoggedEntry
from swarmtui.objects.operations import Put, Remove, Require, Transaction
from swarmtui.objects.records import KeyValue, Lease
from swarmtui.store.describe import describe_entry
from swarmtui.store.entry_contents import transaction_contents


def logged(*transactions: tuple) -> LoggedEntry:
    data = encode_transactions([codec.encode(Transaction(operations)) for operations in transactions], 1.0)
    return LoggedEntry(1, "transactions", describe_entry(data), transaction_contents(data))


@pytest.mark.parametrize("value", ["ship it if version 2", "1; put b = 2", "(no change) x", "a lock", "and 3 more"])
def test_a_value_is_never_taken_for_a_part_of_the_line(value):
    entry = logged((Put("a", value.encode()),))
    assert entry.contents.only_change == KeyChange("a", value)
    assert not entry.contents.has_condition
    assert entry.contents.is_complete
    assert entry.proposed == entry.brief == entry.text == f"put a = {value}"


def test_a_condition_is_worded_for_a_replay_and_left_out_of_a_brief_text():
    entry = logged((Put("a", b"x if version 2", 7),), (Remove(KeyValue.TABLE, "b", 3),), (Put("c", b"1", 0),))
    assert entry.contents.has_condition
    assert entry.proposed == (
        "put a = x if version 2 if its version is 7; remove key b if its version is 3; put c = 1 if it does not exist"
    )
    assert entry.brief == "put a = x if version 2, remove key b, put c = 1"


@pytest.mark.parametrize(
    "transactions",
    [
        [tuple(Put(key, b"1") for key in "abcd")],
        [(Put(key, b"1"),) for key in "abcd"],
        [(Remove(Lease.TABLE, "x" * 25),)],
    ],
)
def test_any_key_may_change_unless_all_changes_are_listed(transactions):
    assert not logged(*transactions).contents.is_complete


def test_an_unreadable_entry_has_no_fields():
    assert not transaction_contents(b"\xff").is_complete


@pytest.mark.parametrize(
    "transactions",
    [
        [(Put("a", b"1"),)],
        [(Put("a b", b"", 0),)],
        [(Put("a", b"x" * 100, 7),), (Remove(KeyValue.TABLE, "job10"),)],
        [(Require(KeyValue.TABLE, "paid"), Put("a", b"1"), Put("b", b"2"))],
    ],
)
def test_the_line_of_an_older_recording_gives_the_same_fields(transactions):
    entry = logged(*transactions)
    assert older_wording.entry_contents(entry.text) == entry.contents
