"""Request and response types for batched key reads and their confirmation (`swarmtui.raft.attestation`).

They are separate from `node_calls` because they import `raft`. The agent imports `node_calls` and must not import
`raft`.
"""

from msgspec import Struct

from swarmtui.objects.records import KeyValue
from swarmtui.raft.attestation import Attestation as Attestation  # the answer to Attest
from swarmtui.raft.attestation import is_read_linearizable

KEYS_PER_CALL_MAX = 512  # in one GetKeys
QUORUM_NODES_MAX = 100  # managers in one quorum read
KEYS_BYTES_MAX = 4 * 1024 * 1024  # bytes of values in one KeyRows; a single larger value is allowed


class GetKeys(Struct):
    """Read up to KEYS_PER_CALL_MAX keys linearizably in one call. Answered by KeyRows.

    If `asked` lists node IDs, this is a quorum read: the manager answers immediately without confirming its state, and
    the client confirms the rows by sending `Attest` to the other nodes (see `KeyRows.is_confirmed_by`).
    """

    keys: tuple[str, ...]
    timeout_s: float = 5.0
    asked: tuple[str, ...] = ()


class Attest(Struct, frozen=True):
    """Request a manager's Attestation for a quorum read. `asked` has the IDs of all nodes in that read."""

    asked: tuple[str, ...]


class KeyRows(Struct, array_like=True):
    """The answer to GetKeys: one row per key as of `index`, with None for a missing key.

    `rows` is cut short if the values exceed KEYS_BYTES_MAX. If the read failed, `refused` is the reason. For a quorum
    read, `attestation` is the node's view of the term and leader at the moment when it read the rows.
    """

    index: int
    term: int
    rows: tuple[KeyValue | None, ...]
    refused: str = ""
    attestation: Attestation | None = None

    def is_confirmed_by(self, attestations: list[Attestation]) -> bool:
        """Whether the rows are confirmed by this answer's attestation together with the given ones."""
        return self.attestation is not None and is_read_linearizable(self.index, [self.attestation, *attestations])
