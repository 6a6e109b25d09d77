"""Encodes the most common transaction, a single Put, as a flat array that is fast to decode.

Other transactions are encoded as maps (`codec`). The map form of a single Put is valid too.
`codec.decode` turns the array back into a `Transaction`.
"""

import msgspec

from swarmtui.objects.operations import Put, Transaction


class OnePut(msgspec.Struct, forbid_unknown_fields=True, array_like=True, gc=False):
    """A transaction of one Put without a lease. The session fields are those of `Transaction`."""

    key: str
    value: bytes
    expected: int | None = None
    session: int = 0
    serial: int = 0
    lowest: int = 0
    since: int = 0


_unpack_one_put = msgspec.msgpack.Decoder(OnePut).decode


def decode_one_put(data: bytes) -> OnePut | None:
    """Decode a transaction in the compact form. Return None for any other data."""
    try:
        return _unpack_one_put(data)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return None


def as_one_put(transaction: Transaction) -> OnePut | None:
    """Convert a transaction to the compact form, or return None if it does not fit."""
    if len(transaction.operations) != 1:
        return None
    (put,) = transaction.operations
    if type(put) is not Put or put.lease:
        return None
    return OnePut(
        put.key, put.value, put.expected, transaction.session, transaction.serial, transaction.lowest, transaction.since
    )


def as_transaction(put: OnePut) -> Transaction:
    return Transaction((Put(put.key, put.value, put.expected),), put.session, put.serial, put.lowest, put.since)
