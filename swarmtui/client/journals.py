"""Fetches the journals of the host and of every node, running or not."""

import contextlib
import zlib
from collections.abc import Iterator
from typing import Any

import trio

from swarmtui.client.errors import ClientError
from swarmtui.client.routing.host import HostClient
from swarmtui.objects.encoding.codec import MalformedObject
from swarmtui.objects.events import Event
from swarmtui.objects.events.timed_lines import decode_line
from swarmtui.objects.manifest import Manifest
from swarmtui.wire.host_calls import ConnectionCounts, HostReport, JournalPiece, ReadJournal
from swarmtui.wire.node_calls import LogLines, Mark, NodeReport, RecordsChanged
from swarmtui.wire.rpc import CallFailed

PIECE_TIMEOUT_S = 5.0
JOURNAL_CLASSES = {
    cls.__name__: cls
    for cls in (Event, Mark, NodeReport, LogLines, Manifest, HostReport, RecordsChanged, ConnectionCounts)
}


class FetchedJournal:
    """A journal that iterates over (time, object). It is stored compressed, since there may be a hundred of them."""

    def __init__(self) -> None:
        self._pieces: list[bytes] = []

    def add(self, lines: bytes) -> None:
        self._pieces.append(zlib.compress(lines, 1))

    def __iter__(self) -> Iterator[tuple[float, Any]]:
        for piece in self._pieces:
            for line in zlib.decompress(piece).splitlines():
                with contextlib.suppress(MalformedObject):  # a crash can leave a partial line in mid-file
                    if (timed_object := decode_line(line, JOURNAL_CLASSES)) is not None:
                        yield timed_object


async def fetch_journals(
    host: HostClient, manifest: Manifest, *, events_only: bool = False
) -> dict[str, FetchedJournal]:
    """Return the journals keyed by node name ("" for the host). If the host fails, return those already received."""
    journals: dict[str, FetchedJournal] = {}
    with contextlib.suppress(ClientError, CallFailed), trio.move_on_after(PIECE_TIMEOUT_S) as timeout:
        for name in ("", *(node.name for node in manifest.nodes)):
            journal = FetchedJournal()
            async for piece in host.observe(ReadJournal(name, events_only)):
                if isinstance(piece, JournalPiece):
                    journal.add(piece.lines)
                timeout.deadline = trio.current_time() + PIECE_TIMEOUT_S
            journals[name] = journal
    return journals
