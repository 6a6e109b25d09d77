"""Runs the manager in trio, in one nursery per leadership.

One task runs the control loops, and sleeps until a store change, an agent's message, an outcome or a deadline wakes it.
Every proposal, probe and leadership confirmation runs in a short task of its own.
"""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.manager.dispatcher.dispatcher import ConfirmLeadership, Effect, Probe, SendToAgent
from swarmtui.manager.driver import Batch
from swarmtui.manager.genesis import genesis
from swarmtui.manager.leadership import Leadership, OutcomeUnknown, ProposalRefused, SessionKey, SessionPort
from swarmtui.manager.manager import Manager
from swarmtui.manager.membership import MembershipPort, MembershipRequest
from swarmtui.manager.reconciler import Moment
from swarmtui.objects.events import EventKind
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.operations import Require, Result, Transaction, Verdict
from swarmtui.objects.records import Task
from swarmtui.stretched_clock import NODE_CLOCK

RETRY_S = 0.1
"""The delay before retrying after a refusal or an unknown outcome."""

TIME_SLICE_S = 0.005
"""Once the control loops have run for this long, other tasks get a turn at the next pause."""

MESSAGE_BATCH_MAX = 500  # how many queued agent messages are handled before the replies are sent

PROBE_TIMEOUT_S = 1.0
"""How long to wait for a probe. A timeout does not show that the node is dead, so the probe is repeated later."""


async def run_manager(
    leadership: Leadership,
    sessions: SessionPort,
    gaps: trio.MemoryReceiveChannel[float],
    *,
    manifest: Manifest | None = None,
    trust_refusals_from: float = 0.0,
    members: MembershipPort | None = None,
) -> None:
    """Run the leader's control loops until cancelled.

    `gaps` delivers the monotonic time whenever this process resumes after being suspended. `manifest` provides the
    initial records of a new cluster. See `Manager` for the other arguments.
    """
    if manifest is not None:
        await _create_initial_records(leadership, manifest)
    await _ManagerRunner(leadership, sessions, gaps, trust_refusals_from, members).run()


class _ManagerRunner:
    """Performs the I/O for one `Manager`."""

    def __init__(
        self,
        leadership: Leadership,
        sessions: SessionPort,
        gaps: trio.MemoryReceiveChannel[float],
        trust_refusals_from: float,
        members: MembershipPort | None,
    ) -> None:
        self._leadership = leadership
        self._members = members
        self._sessions = sessions
        self._gaps = gaps
        self._wakeup = trio.Event()
        self._manager = Manager(
            leadership.store,
            term=leadership.term,
            new_id=leadership.new_id,
            moment=self._moment(),
            wake=self._wake,
            trust_refusals_from=trust_refusals_from,
            members=members,
        )

    async def run(self) -> None:
        if self._members is not None:
            self._members.watch(self._on_members_changed)
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._receive_messages, nursery)
                nursery.start_soon(self._watch_for_suspensions)
                await self._reconcile_forever(nursery)
        finally:
            if self._members is not None:
                self._members.watch(None)
            self._manager.close()

    async def _reconcile_forever(self, nursery: trio.Nursery) -> None:
        while True:
            self._wakeup = trio.Event()
            await self._reconcile(nursery)
            self._perform_effects(nursery)
            deadline = self._manager.deadline
            if deadline is None:
                await self._wakeup.wait()
                continue
            with NODE_CLOCK.move_on_after(max(0.0, deadline - self._leadership.now())):
                await self._wakeup.wait()

    async def _reconcile(self, nursery: trio.Nursery) -> None:
        """Run the control loops and propose their batches.

        With 10,000 tasks this takes a second, so it yields regularly to let heartbeats through.
        """
        began = self._leadership.now()
        for batch in self._manager.reconcile_incrementally(self._moment()):
            if batch is not None:
                nursery.start_soon(self._propose, batch)
            if self._leadership.now() - began > TIME_SLICE_S / NODE_CLOCK.factor:
                await trio.lowlevel.checkpoint()
                began = self._leadership.now()

    def _perform_effects(self, nursery: trio.Nursery) -> None:
        """Carry out the dispatcher's effects and the membership requests, and log the pending events."""
        for effect in self._manager.effects(self._moment()):
            self._perform(effect, nursery)
        for request in self._manager.take_membership_requests():
            nursery.start_soon(self._change_members, request)
        for narration in self._manager.take_narrations():
            self._leadership.narrate(narration.kind, narration.text, object=narration.object, data=narration.data)

    def _perform(self, effect: Effect, nursery: trio.Nursery) -> None:
        match effect:
            case SendToAgent(key, message):
                self._sessions.send(key, message)
            case ConfirmLeadership(keys):
                nursery.start_soon(self._confirm_leadership, keys)
            case Probe(node_id, address):
                nursery.start_soon(self._probe, node_id, address)

    async def _propose(self, batch: Batch) -> None:
        verdict: Verdict | None = None
        try:
            result: Result = await self._leadership.propose(batch.transaction)
            verdict = result.verdict
        except ProposalRefused:
            await trio.sleep(RETRY_S)
        except OutcomeUnknown:
            await _await_earlier_outcomes(self._leadership)
        self._manager.on_outcome(batch, verdict, self._moment())
        self._wake()

    async def _change_members(self, request: MembershipRequest) -> None:
        assert self._members is not None
        refusal = await self._members.change(request)
        self._manager.on_membership_result(refusal, self._moment())
        self._wake()

    async def _confirm_leadership(self, keys: tuple[SessionKey, ...]) -> None:
        await _retry_until_accepted(self._leadership.confirm_leadership)
        self._manager.dispatcher.on_leadership_confirmed(keys)
        self._wake()

    async def _probe(self, node_id: str, address: str) -> None:
        refused = False
        with trio.move_on_after(PROBE_TIMEOUT_S):
            refused = await self._sessions.probe(node_id, address)
        self._manager.health.on_probe_result(node_id, refused, self._moment())
        self._wake()

    async def _receive_messages(self, nursery: trio.Nursery) -> None:
        """Feed the agents' messages to the manager, in batches so that heartbeats do not queue up behind reports."""
        incoming = self._sessions.incoming
        async for first in incoming:
            queued_count = min(incoming.statistics().current_buffer_used, MESSAGE_BATCH_MAX)
            moment = self._moment()
            has_replies = False  # whether a reply is due that no wake-up of the control loops will send
            messages = [first, *(incoming.receive_nowait() for _ in range(queued_count))]
            for key, message in messages:
                if self._manager.feed(key, message, moment):
                    self._wake()
                else:
                    has_replies = True
            if has_replies:
                self._perform_effects(nursery)

    async def _watch_for_suspensions(self) -> None:
        async for now in self._gaps:
            self._manager.on_gap(now)
            self._wake()

    def _on_members_changed(self) -> None:
        self._manager.on_members_changed(self._moment())
        self._wake()

    def _moment(self) -> Moment:
        return Moment(self._leadership.now(), self._leadership.wall_time(), self._leadership.no_quorum_s())

    def _wake(self) -> None:
        self._wakeup.set()


async def _create_initial_records(leadership: Leadership, manifest: Manifest) -> None:
    """Create the cluster's initial records, unless they exist. The store is read again after every attempt."""
    while transactions := genesis(leadership.store, manifest):
        try:
            result = await leadership.propose(transactions[0])
            if result.verdict is not Verdict.DONE:
                leadership.narrate(EventKind.REFUSED, f"cannot create the cluster's records: {result.text}")
                await trio.sleep(RETRY_S)
        except ProposalRefused:
            await trio.sleep(RETRY_S)
        except OutcomeUnknown:
            await _await_earlier_outcomes(leadership)


async def _await_earlier_outcomes(leadership: Leadership) -> None:
    """Wait until the outcome of every earlier proposal is known.

    The log is applied in order, so it is enough to wait for the result of one more transaction that writes nothing.
    """
    # This requires that a task with a new ID does not exist, which is always true.
    barrier = Transaction((Require(Task.TABLE, leadership.new_id()),))
    while True:
        try:
            await leadership.propose(barrier)
            return
        except ProposalRefused, OutcomeUnknown:
            await trio.sleep(RETRY_S)


async def _retry_until_accepted(attempt: Callable[[], Awaitable[None]]) -> None:
    while True:
        try:
            await attempt()
            return
        except ProposalRefused, OutcomeUnknown:
            await trio.sleep(RETRY_S)
