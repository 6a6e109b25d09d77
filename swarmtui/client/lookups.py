"""Reads single keys. Concurrent reads share one call.

A batch of keys tries these ways in order:

1. A quorum read (`quorum_reads`), which takes two network hops.
2. One manager confirms the read with a quorum itself, which takes four hops.
3. Each key is read separately, so that each caller gets its own error if there is no leader.
"""

from functools import partial

import trio
from msgspec import Struct, field

from swarmtui.client.arguments import wrong_type
from swarmtui.client.errors import ClientError
from swarmtui.client.replicated_state import FIRST_CONNECTION_S, ReplicatedState
from swarmtui.client.requests.coalescing import Coalescer
from swarmtui.client.requests.quorum_reads import QuorumReads
from swarmtui.client.routing.hedged_requests import HedgedRequest
from swarmtui.objects.records import KeyValue
from swarmtui.wire.key_calls import GetKeys, KeyRows
from swarmtui.wire.node_calls import Consistency, GetKey, Records

BATCH_MAX = 256  # keys per call; several smaller calls let the client and the manager work in parallel
TIMEOUT_S = 2.0  # for one manager to confirm a batch, or to return its stale copy


class _Read(Struct, eq=False):
    """One key in a batch. `row` is its record, or None if it does not exist.

    If the batch could not be read, `has_row` stays False, and the caller reads the key separately.
    """

    key: str
    row: KeyValue | None = None
    has_row: bool = False
    finished: trio.Event = field(default_factory=trio.Event)


class Lookups:
    """Implements `cluster.kv.get`."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state
        self._connections = state.connections
        self._coalescers: dict[str, Coalescer[_Read]] = {}  # keyed by the preferred manager, "" for none
        self._quorum_reads = QuorumReads(state.connections)

    @trio.lowlevel.enable_ki_protection
    async def get(
        self, key: str, *, consistency: Consistency = Consistency.LINEARIZABLE, manager: str = ""
    ) -> KeyValue | None:
        """Return the key's record, or None if it does not exist. `manager` is tried first (default: the last known
        leader). Raises NoQuorum unless the read is stale, or Refused for an unknown manager."""
        if not isinstance(key, str):
            raise wrong_type("key", "str", key)
        if consistency is Consistency.LINEARIZABLE:
            if self._state.starting_watches.pending:
                await self._state.starting_watches.settle(FIRST_CONNECTION_S)
            read = _Read(key)
            self._coalescer("" if manager in self._connections.suspects else manager).add(read)
            await read.finished.wait()
            if read.has_row:
                return read.row
        records = (await self._read_separately(GetKey(key, consistency), manager)).records
        return next((record for record in records if isinstance(record, KeyValue)), None)

    async def _read_separately(self, call: GetKey, manager: str) -> Records:
        """Read one key. A stale read takes the copy of `manager` if it responds, even if others have a newer one."""
        link = self._connections.find_link(manager) if manager else None
        if link is None:
            return await self._state.read(call)
        name = link.name
        if call.consistency != Consistency.STALE:
            return await self._state.read(call, first=name)
        with trio.move_on_after(TIMEOUT_S):
            response = await self._state.read_one(name, call)
            if response is not None and not response.refused:
                return response
        return await self._state.read(call)

    def _coalescer(self, manager: str) -> Coalescer[_Read]:
        if manager not in self._coalescers:
            if manager:
                self._connections.link(manager)  # raises Refused for an unknown name
            self._coalescers[manager] = Coalescer(
                self._connections.nursery, partial(self._read_batch, manager), BATCH_MAX
            )
        return self._coalescers[manager]

    async def _read_batch(self, manager: str, batch: list[_Read]) -> None:
        """Fill in the rows of a batch and wake its callers. Large values can take several calls."""
        unread = batch
        try:
            while unread:
                keys = tuple([read.key for read in unread])
                response = await self._quorum_reads.read(manager, keys) or await self._read_confirmed(manager, keys)
                if response is None or not _is_usable(response) or len(response.rows) > len(keys):
                    return
                for read, row in zip(unread, response.rows, strict=False):
                    read.row = row
                    read.has_row = True
                unread = unread[len(response.rows) :]
        finally:
            for read in batch:
                read.finished.set()

    async def _read_confirmed(self, manager: str, keys: tuple[str, ...]) -> KeyRows | None:
        """Read the keys from a manager that checks with a quorum itself. Return None if no manager can."""

        async def request(name: str) -> KeyRows | None:
            try:
                answer = await self._connections.ask(name, GetKeys(keys), TIMEOUT_S)
            except ClientError:
                return None
            return answer if isinstance(answer, KeyRows) else None

        first = "" if manager in self._connections.suspects else manager
        responses = await HedgedRequest(self._connections, request, _is_usable, first=first).get_responses()
        return next(filter(_is_usable, responses), None)


def _is_usable(response: KeyRows) -> bool:
    return not response.refused and bool(response.rows)
