"""Encodes the most common transaction, a single Put, in a compact form.

It is written as an array of what it says, and read without the objects in between. Any other, and such a one too where it was written
so, is a map like all objects (`codec`).
"""

from __future__ import annotations

import msgspec

from swarmtui.objects.operations import Put, Transaction


class OnePut(msgspec.Struct, forbid_unknown_fields=True, array_like=True, gc=False):
    """Such a transaction, as it is read and written. Of no session while it has no number."""

    key: str
    value: bytes
    expected: int | None = None
    session: int = 0
    serial: int = 0
    lowest: int = 0
    since: int = 0


_unpack_one_put = msgspec.msgpack.Decoder(OnePut).decode


def decode_one_put(data: bytes) -> OnePut | None:
    """The encoded transaction if it is written as one Put; None for any other, and for what is none."""
    try:
        return _unpack_one_put(data)
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        return None


def as_one_put(asked: Transaction) -> OnePut | None:
    """None for a transaction of anything else."""
    if len(asked.operations) != 1:
        return None
    (put,) = asked.operations
    if type(put) is not Put or put.lease:
        return None
    return OnePut(put.key, put.value, put.expected, asked.session, asked.serial, asked.lowest, asked.since)


def as_transaction(one: OnePut) -> Transaction:
    return Transaction((Put(one.key, one.value, one.expected),), one.session, one.serial, one.lowest, one.since)
