"""Handles a simulated node's requests with the real `Proposals`, `Reads` and `LeaderRequests`.

Acknowledged writes and confirmed reads are reported to the observer. A crash drops pending requests without a reply.
"""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from swarmtui.node.replication.leader_requests import LeaderRequests, RequestCallback
from swarmtui.node.replication.proposals import PendingCall, Proposals
from swarmtui.node.replication.reads import Reads
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Result, Transaction
from swarmtui.raft.changes import Change
from swarmtui.raft.effects import Accepted, ReadReady, ReadRefused, Refused
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Input, Proposed
from swarmtui.sim.hardware.clock import SimulatedClock
from swarmtui.sim.nodes.invariants import ObservedNode
from swarmtui.sim.nodes.simulation import Simulation
from swarmtui.wire.node_calls import Outcome

ENTRY_BYTES_MAX = 300  # small, so that some transactions share an entry and some do not
SERVED_LATE_S = 0.002  # longest delay between confirming a read and serving it
TIMEOUT_S = 30.0  # timeout of a write, as for the real manager's writes
DEADLINE_STEP_S = 0.1  # deadlines are rounded up to a multiple of this; the regression seeds depend on it
NOT_WAITED_FOR = 0  # a ticket that neither `Proposals` nor `LeaderRequests` issues


class RequestTarget(ObservedNode, Protocol):
    """The parts of a node that `Requests` uses."""

    clock: SimulatedClock
    incarnation: int

    def feed(self, event: Input) -> None: ...
    def feed_without_drain(self, event: Input) -> None: ...
    def run_effects_soon(self) -> None: ...
    def run_when_unpaused(self, action: Callable[[], None]) -> None: ...


class Requests:
    def __init__(self, sim: Simulation, node: RequestTarget) -> None:
        self.sim = sim
        self.node = node
        self.reset()

    def reset(self) -> None:
        """Drop all pending requests, as a crash does."""
        self.proposals = Proposals(
            self.node.feed_without_drain,
            self.node.run_effects_soon,
            wall=self._wall_time,
            find_service=lambda id: None,  # no simulated service comes near the size limit
            entry_bytes_max=ENTRY_BYTES_MAX,
        )
        self._timeouts: dict[PendingCall, tuple[float, float]] = {}  # the deadline and timeout of each write
        self.reads = Reads(self.node.feed)
        self.leader_requests = LeaderRequests(self.node.feed)
        self.terms_led: set[int] = set()  # the terms in which this node has been the leader since it started
        self.read_index = 0  # index of the last confirmed read

    def _wall_time(self) -> float:
        return self.node.clock.time * self.sim.parameters.wall_speed

    # ---- writes ----

    def propose(self, payloads: tuple[bytes, ...]) -> None:
        """Propose raw entry payloads, without waiting for their outcome."""
        core = self.node.core
        if core is not None:
            self.node.feed(Proposed(NOT_WAITED_FOR, core.term, payloads))

    def write(
        self,
        transaction: Transaction,
        callback: Callable[[Outcome], None],
        *,
        term: int | None = None,
        timeout_s: float = TIMEOUT_S,
    ) -> None:
        """Propose a transaction in `term` (default: the current one), and pass its outcome to `callback`."""
        core = self.node.core
        if core is not None:
            bundle = Bundle.of([codec.encode(transaction)])
            timeouts = self._timeouts  # the node may crash in `begin`, which replaces this dictionary
            call = self.proposals.begin(bundle, term or core.term, lambda outcomes: callback(outcomes[0]))
            deadline = math.ceil((self.node.clock.time + timeout_s) / DEADLINE_STEP_S) * DEADLINE_STEP_S
            timeouts[call] = (deadline, timeout_s)

    def expire_writes(self) -> None:
        """End the writes that have timed out. In a real node, the trio task that awaits a write does this."""
        proposals = self.proposals
        timeouts = self._timeouts
        for call, (deadline, timeout_s) in list(timeouts.items()):
            if deadline <= self.node.clock.time or not call.undecided:
                del timeouts[call]
                proposals.expire(call, timeout_s)

    def flush(self) -> None:
        if self.proposals.has_unflushed:
            self.proposals.flush()

    def on_accepted(self, effect: Accepted) -> None:
        if not self.leader_requests.on_response(effect):
            self.proposals.on_accepted(effect)

    def on_refused(self, effect: Refused) -> None:
        if not self.leader_requests.on_response(effect):
            self.proposals.on_refused(effect)

    def on_applied(self, entry: Entry, results: Sequence[Result]) -> None:
        """Resolve an applied entry's proposals. If this node appended the entry, check it as an acknowledged write."""
        if entry.kind is EntryKind.TRANSACTIONS and entry.term in self.terms_led:
            self.sim.observer.check_acknowledged_write(self.node, entry.index, entry.term)
            self.sim.counts["writes"] += 1
        self.proposals.on_applied(entry.index, entry.term, results)

    # ---- changes of the members, transfers of leadership ----

    def change_members(self, changes: tuple[Change, ...], callback: RequestCallback = lambda refused: None) -> None:
        """Request a membership change in the current term. `callback` receives the refusal, or None on acceptance."""
        if self.node.core is not None:
            self.leader_requests.change_members(self.node.core.term, changes, callback)

    def transfer_leadership(self, target: str) -> None:
        """Ask this node to hand its leadership to `target`, or to a node of its choice if that is ""."""
        self.leader_requests.transfer(target, lambda refused: None)

    # ---- reads ----

    def read(self, callback: Callable[[str], None]) -> None:
        """Confirm a read. `callback` receives "" once the local state may be read, or the reason for refusal."""
        if self.node.core is not None:
            min_index = self.sim.observer.acknowledged
            self.node.run_when_unpaused(lambda: self.reads.begin(partial(self._on_read_confirmed, min_index, callback)))

    def resolve_read(self, effect: ReadReady | ReadRefused) -> None:
        if isinstance(effect, ReadReady):
            self.read_index = effect.index
        self.reads.on_response(effect)

    def _on_read_confirmed(self, min_index: int, callback: Callable[[str], None], refusal: str) -> None:
        sim = self.sim
        if refusal:
            sim.counts["reads refused"] += 1
            callback(refusal)
            return
        sim.observer.check_read(self.node, min_index, self.read_index)
        sim.counts["reads"] += 1
        sim.after(sim.rng.uniform(0, SERVED_LATE_S), self._serve_read, self.node.incarnation, callback)

    def _serve_read(self, incarnation: int, callback: Callable[[str], None]) -> None:
        if self.node.incarnation == incarnation:
            callback("")
