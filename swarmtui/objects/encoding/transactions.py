"""Encodes batches of transactions, for client calls and for log entries.

Both use a msgpack array of encoded transactions with a fixed-size header. A forwarding follower or a batching leader
can therefore copy and concatenate them without decoding.
"""

import struct
from collections.abc import Sequence

import attrs
import msgspec

from swarmtui.objects.encoding.codec import MalformedObject

TRANSACTIONS_FORMAT = 2
TRANSACTIONS_MAX = 100_000  # per call or entry

_ENTRY_HEAD = struct.Struct(">Bd")
_ARRAY_HEAD = struct.Struct(">BI")
_ARRAY_32 = 0xDD  # msgpack's type byte for an array with a 32-bit length
_OLD_FORMAT = b"\x01"
_LENGTH = struct.Struct(">I")

Buffer = bytes | memoryview


@attrs.frozen
class Bundle:
    """An encoded array of `count` transactions. Only its header is validated until it is decoded."""

    count: int
    array: bytes

    @classmethod
    def of(cls, transactions: Sequence[bytes]) -> Bundle:
        head = _ARRAY_HEAD.pack(_ARRAY_32, len(transactions))
        return cls(len(transactions), b"".join((head, *transactions)))

    @classmethod
    def read(cls, array: bytes) -> Bundle:
        """Wrap a received array, validating its header. Raises MalformedObject."""
        return cls(_read_count(array), array)

    def parts(self) -> list[bytes]:
        """Split the array into encoded transactions. Raises MalformedObject."""
        return _split_array(self.array)


def _read_count(array: Buffer) -> int:
    """Validate the array's header and return its number of transactions. Raises MalformedObject."""
    if len(array) < _ARRAY_HEAD.size:
        raise MalformedObject(f"a transaction array needs at least {_ARRAY_HEAD.size} bytes, not {len(array)}")
    code, count = _ARRAY_HEAD.unpack_from(array)
    if code != _ARRAY_32:
        raise MalformedObject(f"expected an array with a 32-bit count, got type byte 0x{code:02x}")
    if count > min(TRANSACTIONS_MAX, len(array) - _ARRAY_HEAD.size):
        expected = f"at most {TRANSACTIONS_MAX}, each at least one byte long"
        raise MalformedObject(f"{count} transactions in {len(array)} bytes: expected {expected}")
    return int(count)


_unpack_parts = msgspec.msgpack.Decoder(list[msgspec.Raw]).decode


def _split_array(array: Buffer) -> list[bytes]:
    try:
        return [bytes(part) for part in _unpack_parts(array)]
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedObject(f"cannot split the transaction array: {error}") from None


# ---- the data of a log entry ----


def encode_transactions(transactions: Sequence[bytes], time: float) -> bytes:
    """Encode the data of a TRANSACTIONS log entry: format (u8), the leader's time (f64), and the array."""
    array_head = _ARRAY_HEAD.pack(_ARRAY_32, len(transactions))
    return b"".join((_ENTRY_HEAD.pack(TRANSACTIONS_FORMAT, time), array_head, *transactions))


def decode_transactions(data: bytes) -> tuple[float, list[bytes]]:
    """Split an entry into the leader's time and its encoded transactions. Raises MalformedObject."""
    if data[:1] == _OLD_FORMAT:
        return _decode_format_1(data)
    time, array = _split_entry(data)
    return time, _split_array(array)


def count_transactions(data: bytes) -> int:
    """Return the number of transactions in an entry. Raises MalformedObject."""
    if data[:1] == _OLD_FORMAT:
        return len(_decode_format_1(data)[1])
    return _read_count(_split_entry(data)[1])


def _split_entry(data: bytes) -> tuple[float, memoryview]:
    """Split a log entry into its timestamp and its encoded transactions. Raises MalformedObject for a bad header."""
    if len(data) < _ENTRY_HEAD.size:
        raise MalformedObject(f"a transaction entry needs at least {_ENTRY_HEAD.size} bytes, not {len(data)}")
    version, time = _ENTRY_HEAD.unpack_from(data)
    if version != TRANSACTIONS_FORMAT:
        raise MalformedObject(f"unsupported transaction format {version}; this version reads {TRANSACTIONS_FORMAT}")
    array = memoryview(data)[_ENTRY_HEAD.size :]
    _read_count(array)
    return time, array


def _decode_format_1(data: bytes) -> tuple[float, list[bytes]]:
    """Decode an entry of format 1, in which each transaction follows its length (u32)."""
    if len(data) < _ENTRY_HEAD.size:
        raise MalformedObject(f"a transaction entry needs at least {_ENTRY_HEAD.size} bytes, not {len(data)}")
    transactions: list[bytes] = []
    position = _ENTRY_HEAD.size
    end = len(data)
    while position < end:
        start = position + _LENGTH.size
        if start > end:
            raise MalformedObject(f"{end - position} bytes left over at byte {position}")
        position = start + _LENGTH.unpack_from(data, position)[0]
        if position > end:
            raise MalformedObject(
                f"the transaction at byte {start} ends {position - end} bytes past the end of the entry"
            )
        transactions.append(data[start:position])
    if len(transactions) > TRANSACTIONS_MAX:
        raise MalformedObject(f"{len(transactions)} transactions in one entry; the limit is {TRANSACTIONS_MAX}")
    time: float = _ENTRY_HEAD.unpack_from(data)[1]
    return time, transactions
