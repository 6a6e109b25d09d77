"""Builds entries, messages and snapshots that n2 sends to n1."""

import zlib

from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.effects import InstallSnapshot, WriteChunk
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import (
    ChunkOutcome,
    ChunkWritten,
    Received,
    SnapshotInstalled,
)
from swarmtui.raft.messages import (
    Append,
    SnapshotChunk,
    SnapshotMark,
)

FROM_LEADER = {"cluster": "c", "source": "n2", "target": "n1", "term": 2, "session": 1}


def noop(index: int, term: int) -> Entry:
    return Entry(index, term, EntryKind.NOOP)


def append(**changes) -> Append:
    values = FROM_LEADER | {"previous_index": 1, "previous_term": 1, "commit": 1}
    return Append(**(values | changes))


def chunk(mark: SnapshotMark, data: bytes, **changes) -> SnapshotChunk:
    values = FROM_LEADER | {"mark": mark, "offset": 0, "data": data, "chunk_checksum": zlib.crc32(data)}
    return SnapshotChunk(**(values | changes))


def mark_of(index: int, term: int, voters: int = 3) -> SnapshotMark:
    members = Configuration(tuple(Member(f"n{i}", f"n{i}", f"a{i}") for i in range(1, voters + 1)))
    return SnapshotMark(index, term, members, 10, "")


def with_log(cluster, *terms: int) -> None:
    """Give n1 durable entries of these terms after its first entry."""
    entries = tuple(noop(i, term) for i, term in enumerate(terms, start=2))
    cluster.cores["n1"].feed(Received(append(term=max(terms), entries=entries)), cluster.now)
    for effect in cluster.cores["n1"].drain():
        cluster.carry_out("n1", effect)
    cluster.cores["n1"].drain()


def install(cluster, mark: SnapshotMark) -> InstallSnapshot:
    """Make n1 receive and install this snapshot in one chunk, and return the InstallSnapshot effect."""
    core = cluster.cores["n1"]
    core.feed(Received(chunk(mark, bytes(mark.size_bytes))), cluster.now)
    assert any(isinstance(e, WriteChunk) for e in core.drain())
    core.feed(ChunkWritten(mark, mark.size_bytes, ChunkOutcome.COMPLETE), cluster.now)
    effect = next(e for e in core.drain() if isinstance(e, InstallSnapshot))
    core.feed(SnapshotInstalled(mark), cluster.now)
    return effect
