"""Reads keys in one round trip: one manager supplies the values while others attest that they are current.

`swarmtui.raft.attestation` has the rule, which requires the leader to be among these managers. This module chooses
them. Missing connections are opened in the background, but only once the source of the values is connected, so a
client that reads one key opens one connection.

A manager that failed is skipped for a while, and one that does not respond, such as a paused process, is skipped until
it does. So a fault delays one read, not every read.
"""

import math
from contextlib import suppress

import trio
from msgspec import Struct, field

from swarmtui.client.errors import ClientError
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.routing.hedged_requests import QUIET_S
from swarmtui.client.routing.links import Link
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.membership import majority, node_of
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.key_calls import Attest, Attestation, GetKeys, KeyRows
from swarmtui.wire.rpc import CallFailed

ATTESTATION_TIMEOUT_S = 0.03  # counted from the arrival of the values; an attestation takes well under a millisecond
SKIP_S = 1.0  # how long to avoid a manager that lagged or failed


class _Manager(Struct, eq=False):
    """What this client knows about one manager for quorum reads."""

    id: str
    link: Link
    overdue: trio.Event | None = None  # is set when the manager finally responds to a request that timed out
    skip_until: float = -math.inf  # until this time, do not ask this manager to attest
    lags_until: float = -math.inf  # until this time, do not read values from this manager
    is_connecting: bool = False

    @property
    def can_attest(self) -> bool:
        return (self.overdue is None or self.overdue.is_set()) and trio.current_time() >= self.skip_until

    def skip(self) -> None:
        self.skip_until = trio.current_time() + SKIP_S


class _AttestationRequest(Struct, eq=False):
    manager: _Manager
    finished: trio.Event = field(default_factory=trio.Event)
    attestation: Attestation | None = None

    async def run(self, call: Attest) -> None:
        """Request the attestation. There is no timeout, because a late response shows that the manager is back."""
        answer = await _call(self.manager.link, call, math.inf)
        if isinstance(answer, Attestation):
            self.attestation = answer
        else:
            self.manager.skip()
        self.finished.set()


class QuorumReads:
    """The quorum reads of one client. The *source* of a read supplies the values, and *attesters* confirm them."""

    def __init__(self, connections: NodeConnections) -> None:
        self._connections = connections
        self._manifest: Manifest | None = None  # the manifest that `_by_name` was built from
        self._by_name: dict[str, _Manager] = {}

    async def read(self, manager: str, keys: tuple[str, ...]) -> KeyRows | None:
        """Read the keys from `manager`, or from the leader if it is "". Return None if a quorum read fails."""
        source = self._choose_source(manager)
        if source is None:
            return None
        attesters = self._choose_attesters(source)
        if not attesters:
            return None
        ids = (source.id, *[attester.id for attester in attesters])
        requests = [_AttestationRequest(attester) for attester in attesters]
        for request in requests:
            self._connections.nursery.start_soon(request.run, Attest(ids))
        rows = await self._request_rows(source, GetKeys(keys, asked=ids))
        if rows is None or rows.attestation is None or rows.refused:
            return rows  # without an attestation, the source has confirmed or refused the read itself
        if (attestations := await _collect_attestations(requests)) is None:
            return None
        if rows.is_confirmed_by(attestations):
            return rows
        self._record_failure(source, attesters, rows.index, [rows.attestation, *attestations])
        return None

    async def _request_rows(self, source: _Manager, call: GetKeys) -> KeyRows | None:
        """Request the values, and mark the source as a suspect if it stays silent."""
        sent_at = trio.current_time()
        answer = await _call(source.link, call, QUIET_S)
        if isinstance(answer, KeyRows):
            return answer
        await trio.lowlevel.checkpoint()  # read pending data first, in case this process was the one that stalled
        if source.link.heard_at <= sent_at:
            self._connections.suspect(source.link.name)
            source.skip()
        return None

    def _record_failure(
        self, source: _Manager, attesters: list[_Manager], index: int, attestations: list[Attestation]
    ) -> None:
        """Record which managers kept the read at `index` from being confirmed, so that the next read avoids them."""
        if index < max(attestation.commit for attestation in attestations):
            source.lags_until = trio.current_time() + SKIP_S
            return
        newest = max(attestations, key=lambda attestation: attestation.term)
        leader = next((name for name, manager in self._by_name.items() if manager.id == node_of(newest.leader)), "")
        if leader and leader != self._connections.leader and leader not in self._connections.suspects:
            self._connections.leader = leader
            return
        for attester in attesters:
            attester.skip()

    # ---- choosing the managers ----

    def _managers(self) -> dict[str, _Manager]:
        """Return the managers of the current manifest by name, keeping what is known about each."""
        manifest = self._connections.manifest
        if manifest is not self._manifest:
            self._manifest = manifest
            links = [(node.id, self._connections.find_link(node.id)) for node in manifest.managers]
            by_link = {manager.link: manager for manager in self._by_name.values()}
            self._by_name = {link.name: by_link.get(link) or _Manager(id, link) for id, link in links if link}
        return self._by_name

    def _choose_source(self, manager: str) -> _Manager | None:
        """Choose `manager`, or else the leader, or else the most promising one. Return None if it is not usable now."""
        managers = self._managers()
        if manager:
            link = self._connections.find_link(manager)
            source = None if link is None else managers.get(link.name)
        else:
            source = managers.get(self._connections.leader)
            if source is None:
                source = next((managers.get(node.name) for node in self._connections.managers()), None)
        if source is None or not source.link.connected or trio.current_time() < source.lags_until:
            return None
        if source.link.name in self._connections.suspects:
            return None
        return source

    def _choose_attesters(self, source: _Manager) -> list[_Manager]:
        """Choose connected managers that, with the source, form a majority including the leader.

        If there are too few, start connecting to more and return [].
        """
        needed = majority(len(self._by_name)) - 1
        candidates = [
            candidate for candidate in self._by_name.values() if candidate is not source and candidate.can_attest
        ]
        leader = self._by_name.get(self._connections.leader)
        if leader is not None and leader is not source:
            if leader not in candidates:
                return []
            candidates.sort(key=lambda candidate: candidate is not leader)
        attesters = [candidate for candidate in candidates if candidate.link.connected][:needed]
        lacks_leader = leader in candidates and leader not in attesters
        if len(attesters) == needed and not lacks_leader:
            return attesters
        unconnected = [candidate for candidate in candidates if not candidate.link.connected]
        missing = max(1, needed - len(attesters))  # with enough attesters, the leader is the one that is missing
        for candidate in unconnected[:missing]:
            if not candidate.is_connecting:
                candidate.is_connecting = True
                self._connections.nursery.start_soon(_connect, candidate)
        return []


async def _collect_attestations(requests: list[_AttestationRequest]) -> list[Attestation] | None:
    """Wait briefly for the attestations. Return None unless all of them arrive."""
    for _ in range(2):  # wait twice, in case this process stalled during the first wait
        with trio.move_on_after(ATTESTATION_TIMEOUT_S / 2):
            for request in requests:
                await request.finished.wait()
            break
    for request in requests:
        if not request.finished.is_set():
            request.manager.overdue = request.finished
            request.manager.skip()
    attestations = [request.attestation for request in requests if request.attestation is not None]
    return attestations if len(attestations) == len(requests) else None


async def _call(link: Link, call: Call, timeout_s: float) -> Answer | None:
    """Make a call on the link's current connection. Return None if there is none or the call fails."""
    if (caller := link.open_caller) is not None:
        with suppress(CallFailed):
            return await caller.call(call, timeout_s)
    return None


async def _connect(manager: _Manager) -> None:
    try:
        await manager.link.caller()
    except ClientError:
        manager.skip()
    finally:
        manager.is_connecting = False
