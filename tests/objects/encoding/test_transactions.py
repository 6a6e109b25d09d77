"""Encoding and decoding bundles of transactions and log entries."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.objects.encoding import transactions as transactions_module
from swarmtui.objects.encoding.codec import MalformedObject, encode
from swarmtui.objects.encoding.transactions import Bundle, decode_transactions, encode_transactions
from swarmtui.objects.operations import Put, Remove, Transaction

puts = st.builds(lambda key, value: encode(Transaction((Put(key, value),))), st.text(max_size=3), st.binary(max_size=3))
others = st.just(encode(Transaction((Remove("kv", "a"),))))


@given(st.lists(puts | others, max_size=5))
def test_a_bundle_splits_into_its_transactions(transactions: list[bytes]) -> None:
    bundle = Bundle.of(transactions)
    assert bundle.parts() == transactions
    assert bundle.count == len(transactions)
    assert Bundle.read(bundle.array) == bundle


@pytest.mark.parametrize("array", [b"", b"\xdd\x00\x00", b"\x90", b"\xdc\x00\x01\xc0\xc0", b"\xdd\x00\x00\x00\x02\xc0"])
def test_a_bundle_with_an_invalid_header_is_rejected(array: bytes) -> None:
    with pytest.raises(MalformedObject):
        Bundle.read(array)


@pytest.mark.parametrize(
    "array", [b"\xdd\x00\x00\x00\x01\xc1", b"\xdd\x00\x00\x00\x01\xc0\xc0", b"\xdd\x00\x00\x00\x02\xa1a"]
)
def test_a_bundle_with_invalid_contents_is_rejected_when_split(array: bytes) -> None:
    bundle = Bundle.read(array)
    with pytest.raises(MalformedObject):
        bundle.parts()


@given(st.lists(puts | others, max_size=5), st.floats(allow_nan=False))
def test_an_entry_survives_a_round_trip(encoded: list[bytes], time: float) -> None:
    entry = encode_transactions(encoded, time)
    assert decode_transactions(entry) == (time, encoded)


@given(st.lists(puts | others, max_size=5), st.floats(allow_nan=False))
def test_a_format_1_entry_is_decoded(encoded: list[bytes], time: float) -> None:
    assert decode_transactions(old_entry(encoded, time)) == (time, encoded)


def old_entry(transactions: list[bytes], time: float) -> bytes:
    parts = [len(one).to_bytes(4, "big") + one for one in transactions]
    return struct.pack(">Bd", 1, time) + b"".join(parts)


def test_a_truncated_or_padded_entry_is_rejected() -> None:
    transactions = [encode(Transaction((Put(key, b"v"),))) for key in ("a", "b")]
    whole, old = encode_transactions(transactions, 2.0), old_entry(transactions, 2.0)
    first = 9 + 4 + len(transactions[0])
    cuts = [whole[:length] for length in range(len(whole))]
    # These two prefixes are valid entries.
    cuts += [old[:length] for length in range(len(old)) if length not in (9, first)]
    for cut in (*cuts, whole + b"\xc0", old + b"\xc0"):
        with pytest.raises(MalformedObject):
            decode_transactions(cut)


def test_an_entry_with_too_many_transactions_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transactions_module, "TRANSACTIONS_MAX", 2)
    three = [encode(Transaction((Put(key, b"v"),))) for key in "abc"]
    for entry in (encode_transactions(three, 2.0), old_entry(three, 2.0)):
        with pytest.raises(MalformedObject, match=r"3 transactions .*(at most|the limit is) 2"):
            decode_transactions(entry)
    short = encode_transactions([], 2.0)
    with pytest.raises(MalformedObject, match="4294967295 transactions"):
        decode_transactions(short[:-4] + b"\xff" * 4)
    with pytest.raises(MalformedObject, match="got type byte 0x90"):
        decode_transactions(short[:-5] + b"\x90" + bytes(4))


def test_a_newer_entry_format_is_rejected_with_both_versions() -> None:
    with pytest.raises(MalformedObject, match="format 9; this version reads 2"):
        decode_transactions(b"\x09" + bytes(13))
