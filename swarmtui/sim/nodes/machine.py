"""The simulated nodes' state machine: the real store or a cheap substitute.

Both keep a running checksum of all applied entries, so a wrong, missing or repeated entry always stays detectable.
"""

import hashlib
import random
import zlib
from collections.abc import Sequence

from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Put, Result, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.store import Store

HEAD_BYTES = 12  # a snapshot begins with the index in 8 bytes and the digest in 4
PADDING = bytes(range(256)) * 8
KEYS = ("color", "shape", "size")


class StateMachine:
    """A minimal state machine that keeps only the last applied `index` and the running checksum `digest`."""

    def __init__(self) -> None:
        self.index = 0
        self.digest = 0

    def apply(self, entry: Entry) -> Sequence[Result]:
        self.digest = zlib.crc32(entry.data, zlib.crc32(b"%d %d" % (entry.index, entry.term), self.digest))
        self.index = entry.index
        return ()

    def read(self, key: str) -> KeyValue | None:
        return None

    def state(self) -> str:
        """Return a checksum of the state, for comparison between nodes."""
        return f"{self.digest:08x}"

    def snapshot(self) -> bytes:
        """Return the state, padded to a varying size so that transfers have many chunks and a partial last one."""
        return self.snapshot_header() + PADDING[: self.digest % len(PADDING)]

    def load(self, data: bytes) -> None:
        self.index = int.from_bytes(data[:8], "big")
        self.digest = int.from_bytes(data[8:HEAD_BYTES], "big")

    def snapshot_header(self) -> bytes:
        return self.index.to_bytes(8, "big") + self.digest.to_bytes(4, "big")

    def payload(self, rng: random.Random, bytes_max: int) -> bytes:
        """Return random data for a proposed entry."""
        return rng.randbytes(rng.randint(1, bytes_max))


class StoreMachine(StateMachine):
    """The real store, together with the running checksum."""

    def __init__(self) -> None:
        super().__init__()
        self.store = Store()
        self._cached_snapshot: bytes | None = None

    def apply(self, entry: Entry) -> Sequence[Result]:
        super().apply(entry)
        self._cached_snapshot = None
        if entry.kind is EntryKind.TRANSACTIONS:
            return self.store.apply(entry.index, entry.term, entry.data)
        self.store.skip(entry.index, entry.term)
        return ()

    def read(self, key: str) -> KeyValue | None:
        return self.store.get(KeyValue, key)

    def state(self) -> str:
        """Return a checksum of the whole snapshot, since any difference in it would spread to nodes that load it."""
        return hashlib.sha256(self.snapshot()).hexdigest()

    def snapshot(self) -> bytes:
        if self._cached_snapshot is None:
            self._cached_snapshot = self.snapshot_header() + b"".join(self.store.freeze().chunks())
        return self._cached_snapshot

    def load(self, data: bytes) -> None:
        super().load(data)
        self._cached_snapshot = None
        self.store.restore([data[HEAD_BYTES:]])

    def payload(self, rng: random.Random, bytes_max: int) -> bytes:
        """Return random writes to a few keys, some of which conflict, or occasionally garbage bytes."""
        if rng.random() < 0.02:
            return rng.randbytes(rng.randint(1, bytes_max))
        encoded = []
        for _ in range(rng.randint(1, 3)):
            expected = rng.choice([None, None, 0, self.index])
            put = Put(rng.choice(KEYS), rng.randbytes(rng.randint(0, bytes_max)), expected)
            encoded.append(codec.encode(Transaction((put,))))
        return encode_transactions(encoded, 0.0)
