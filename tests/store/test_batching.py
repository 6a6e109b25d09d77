"""Which transactions may share an entry."""

import pytest

from swarmtui.objects.encoding import codec
from swarmtui.objects.operations import Operation, Put, Remove, Transaction
from swarmtui.store import batching
from swarmtui.store.batching import KV, Batcher, written_objects
from swarmtui.store.validation import KEY_BYTES_MAX, VALUE_BYTES_MAX, check, validate_encoded


def transaction(*operations: Operation, session: int = 0, serial: int = 0) -> Transaction:
    return Transaction(operations, session, serial)


CASES = {
    "a put": (transaction(Put("a", b"1", 0), session=7, serial=1), True),
    "no put": (transaction(Remove("kv", "z")), True),
    "two puts": (transaction(Put("x", b""), Put("y", b"")), True),
    "a lease": (transaction(Put("x", b"", lease="1")), True),
    "the longest key": (transaction(Put("k" * KEY_BYTES_MAX, b"")), True),
    "an empty key": (transaction(Put("", b"")), False),
    "a key too long": (transaction(Put("k" * (KEY_BYTES_MAX + 1), b"")), False),
    "a negative version": (transaction(Put("x", b"", -1)), False),
    "no serial": (transaction(Put("x", b""), session=7), False),
    "a value too long": (transaction(Put("x", b"v" * (VALUE_BYTES_MAX + 1))), False),
}


@pytest.mark.parametrize(("decoded", "is_valid"), CASES.values(), ids=CASES)
def test_an_encoded_transaction_is_validated_like_a_decoded_one(decoded: Transaction, is_valid: bool) -> None:
    fault, objects = validate_encoded(codec.encode(decoded), lambda id: None)
    assert (fault, list(objects)) == (check(decoded), written_objects(decoded))
    assert (fault is None) is is_valid


@pytest.mark.parametrize("data", [b"no transaction", b""])
def test_bytes_that_are_no_transaction_are_invalid(data: bytes) -> None:
    assert validate_encoded(data, lambda id: None)[0] is not None


def test_a_refused_transaction_leaves_the_entry_unchanged() -> None:
    batcher = Batcher(1000)
    assert batcher.add(400, [(KV, "a"), (KV, "b")])
    assert not batcher.add(200, [(KV, "c"), (KV, "b")])  # b is already written
    assert batcher.add(100, [(KV, "c")])
    assert not batcher.add(600, [(KV, "d")])  # too many bytes
    assert batcher.add(500, [(KV, "d")])
    assert not batcher.add(1, [(KV, "e")])


def test_an_empty_entry_takes_a_transaction_of_any_size() -> None:
    assert Batcher(100).add(1000, [(KV, "large")])


def test_an_entry_holds_a_limited_number_of_transactions(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batching, "ENTRY_TRANSACTIONS_MAX", 3)
    batcher = Batcher(1000)
    assert [batcher.add(10, [(KV, key)]) for key in "abcd"] == [True, True, True, False]
