"""Injects link faults: drops or delays frames and connection attempts between nodes.

A cut link is silent: frames vanish, dials hang, and even a closed connection goes unnoticed until the cut ends. Each
end of a link enforces the fault and its time limit independently, on a monotonic clock. Faults are keyed by the node ID
in the peer's certificate. They never affect the admin, the observer or the host, so that they can always be healed.
"""

import math
import random
import time
from collections.abc import Callable, Iterable

import trio

from swarmtui.util.notifier import Notifier
from swarmtui.wire.certificates import Identity
from swarmtui.wire.node_calls import DELAY_MS_MAX, LinkFault

FAULTS_MAX = 1000  # per node


class LinkFaults:
    """The faults on one node's links.

    `wall` is the clock of `LinkFault.until` and is read only when faults are set. From then on the monotonic clock
    `monotonic` measures the time limit. `draw` returns random numbers in [0, 1).
    """

    def __init__(
        self,
        faults: Iterable[LinkFault] = (),
        *,
        wall: Callable[[], float] = time.time,
        monotonic: Callable[[], float] = time.monotonic,
        draw: Callable[[], float] = random.random,
    ) -> None:
        self._wall = wall
        self._monotonic = monotonic
        self._random = draw
        self._faults: dict[str, LinkFault] = {}
        self._deadlines: dict[str, float] = {}  # monotonic deadlines of the faults that have a time limit
        self._changed = Notifier()
        self.set(faults)

    def set(self, faults: Iterable[LinkFault]) -> None:
        """Replace all faults. Raises ValueError if a value is out of range."""
        table = {fault.peer_id: _validate_fault(fault) for fault in faults}
        if len(table) > FAULTS_MAX:
            raise ValueError(f"{len(table)} link faults, at most {FAULTS_MAX}")
        self._faults = table
        offset = self._monotonic() - self._wall()
        self._deadlines = {peer_id: fault.until + offset for peer_id, fault in table.items() if fault.until is not None}
        self._changed.notify()

    def current(self) -> tuple[LinkFault, ...]:
        """Return the faults that have not expired."""
        faults = [self.fault(peer_id) for peer_id in list(self._faults)]
        return tuple(fault for fault in faults if fault is not None)

    def fault(self, peer_id: str) -> LinkFault | None:
        """Return the fault on the link to a node, removing it if it has expired."""
        fault = self._faults.get(peer_id)
        if fault is not None and self._monotonic() >= self._deadlines.get(peer_id, math.inf):
            del self._faults[peer_id], self._deadlines[peer_id]
            return None
        return fault

    def fault_for_peer(self, peer: Identity) -> LinkFault | None:
        """Return the fault on the link to a peer. The admin, the observer and the host never have one."""
        return self.fault(peer.node_id) if self._faults and peer.is_node_or_task else None

    def delay_s(self, fault: LinkFault) -> float | None:
        """Return the seconds by which to delay an outgoing frame, or None to drop it."""
        if fault.cut_out or (fault.loss and self._random() < fault.loss):
            return None
        if not (fault.delay_ms or fault.jitter_ms):
            return 0.0
        return max(0.0, fault.delay_ms + fault.jitter_ms * (2 * self._random() - 1)) / 1000

    def can_receive(self, peer_id: str) -> bool:
        """Whether frames from the node get through."""
        fault = self.fault(peer_id)
        return fault is None or not fault.cut_in

    def can_connect(self, peer_id: str) -> bool:
        """Whether a connection with the node can be opened, which requires that neither direction is cut."""
        fault = self.fault(peer_id)
        return fault is None or not (fault.cut_in or fault.cut_out)

    async def wait_until_receiving(self, peer_id: str) -> None:
        await self._wait_until_allowed(peer_id, self.can_receive)

    async def wait_until_connectable(self, peer_id: str) -> None:
        await self._wait_until_allowed(peer_id, self.can_connect)

    async def _wait_until_allowed(self, peer_id: str, is_allowed: Callable[[str], bool]) -> None:
        while not is_allowed(peer_id):
            left_s = self._deadlines.get(peer_id, math.inf) - self._monotonic()
            # Wake a millisecond after the fault's time limit, so that it has expired by then.
            with trio.move_on_after(max(0.0, left_s) + 0.001):
                await self._changed.wait()


def _validate_fault(fault: LinkFault) -> LinkFault:
    if not (0 <= fault.loss <= 1):
        raise ValueError(f"loss {fault.loss:g} is not between 0 and 1")
    if not (0 <= fault.delay_ms <= DELAY_MS_MAX and 0 <= fault.jitter_ms <= DELAY_MS_MAX):
        raise ValueError(
            f"delay {fault.delay_ms:g} ms with jitter {fault.jitter_ms:g} ms: at most {DELAY_MS_MAX:g} ms each"
        )
    return fault
