"""Drives the Raft core: feeds it inputs and carries out its effects.

Anybody may `feed`; in a `turn` effects are drained once for all that was fed meanwhile. A proposal leaves at once if
nobody else's is under way; else it waits for the driver's task to take the next turn, which is when everybody who is awake
has proposed, for the disk to end what it is doing, and a little for the round that is on its way: that is what makes batches
under load. News of a peer or of the disk, each a batch already, is followed by a turn at once.

What somebody waits for comes first: Sends go out before Writes are begun, so the followers' disks work beside ours (the
core itself holds back every message that promises more than is durable); where there is nothing better to do the turn waits
for a good disk, and what waited for that leaves next; answers to clients leave, all of one connection together, as soon as
their entries are applied; and where nobody waits for that, as on a follower, a turn that leaves a Write to the disk's thread
leaves the applying to the next one, for that thread needs the interpreter now.
"""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Callable, Collection, Sequence

import attrs
import trio

from swarmtui.node.members import by_nodes
from swarmtui.node.replication.leader_requests import LeaderRequests
from swarmtui.node.replication.proposals import Proposals
from swarmtui.node.replication.reads import Reads
from swarmtui.node.replication.wiring import Wiring
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.raft_events import RaftEvents
from swarmtui.node.wakeup import Promise, Wakeup
from swarmtui.objects.membership import node_of
from swarmtui.objects.operations import Result
from swarmtui.raft.attestation import Attestation, attest
from swarmtui.raft.changes import Change
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import (
    Accepted,
    Apply,
    Effect,
    Expelled,
    InstallSnapshot,
    MembersChanged,
    Narrate,
    ReadReady,
    ReadRefused,
    Refused,
    Role,
    RoleChanged,
    Send,
    Write,
)
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import (
    Applied,
    Gap,
    Input,
    ReadAsked,
    SnapshotInstalled,
    Tick,
)
from swarmtui.raft.status import Status
from swarmtui.store import Frozen, Store
from swarmtui.stretched_clock import NODE_CLOCK

# Applied between two chances for everybody else to run: so many entries, or as many as weigh so much together, or take so long.
# One of a busy leader holds a thousand writes and takes 4 ms by itself; one with 200 changes of tasks weighs little, and takes 8.
APPLY_SLICE_ENTRIES = 64
APPLY_SLICE_BYTES = 256 * 1024
APPLY_SLICE_S = 0.01

GATHER_S = 0.005  # at most, for the round before what is proposed: over a slow link several are on their way
NEVER = float("-inf")
SOON_S = 0.01  # what was put off and would come later wakes us in vain: that is cheaper than to tell trio every time
READING_S = 0.01  # from each read on: so long nobody stands still for the disk


class Consensus:
    """The core, the store that it fills, and the `proposals` and `reads` that wait."""

    def __init__(self, core: RaftCore, store: Store, events: Events, *, election_timeout_s: float) -> None:
        self.core = core
        self.store = store
        self._raft_events = RaftEvents(core, store, events)
        self._gap_s = election_timeout_s
        self._wakeup = Wakeup()
        self._to_apply: deque[Entry] = deque()
        self.transactions_applied = 0  # by this process
        self.proposals = Proposals(self._hand_over, self._proposed, wall=time.time)
        self.reads = Reads(self._read_asked)
        self._requests = LeaderRequests(self.feed)
        self._waiting_for_leader = trio.lowlevel.ParkingLot()
        self._wiring: Wiring | None = None
        self._fault: Exception | None = None  # that came to light in somebody else's step: `run` raises it
        self._gathers_until = NEVER
        self._reads_until = NEVER
        self._sleep = trio.CancelScope()  # of the driver's task, until the core's deadline

    def feed(self, input: Input) -> None:  # noqa: A002 - the core's word
        """Something happened. Effects follow when the driver's task next runs, and so does a fault that it brings to
        light: the caller might survive that."""
        try:
            self.core.feed(input, NODE_CLOCK.now())
        except Exception as error:
            self._fault = error
        self._wakeup.ring()

    def _hand_over(self, proposed: Input) -> None:
        """As `feed`, within a turn: what follows is carried out in this one."""
        self.core.feed(proposed, NODE_CLOCK.now())

    def _proposed(self) -> None:
        """Something waits to be handed over. What is alone leaves at once; what must wait, for the disk or for a round, does so
        for the news of it, which is followed by a turn anyhow."""
        if self._is_writing:
            return
        if self._has_round_on_its_way:
            self._sleep.deadline = min(self._sleep.deadline, NODE_CLOCK.real(self._gathers_until))
        else:
            self._wakeup.ring()

    def _read_asked(self, asked: ReadAsked) -> None:
        self._reads_until = NODE_CLOCK.now() + READING_S
        self.feed(asked)

    def hear(self, *inputs: Input) -> None:
        """News of a peer or the disk: what follows from it is carried out at once. Raises what `turn` does."""
        now = NODE_CLOCK.now()
        try:
            for each in inputs:
                self.core.feed(each, now)
        except Exception as error:
            self._fault = error
            raise
        self.turn()

    @property
    def leadership(self) -> tuple[str, int]:
        """Who leads ("" while unknown) and in which term, without the cost of a whole status: asked at every write."""
        return node_of(self.core.role.leader), self.core.term

    async def leadership_changed(self) -> None:
        """Wait until this node hears of another leader or loses the one it knew."""
        await self._waiting_for_leader.park()

    @property
    def _is_writing(self) -> bool:
        """This node leads, and its disk is at work: what is proposed meanwhile could not be written before that ends, and
        shares the next write, message and round. So the batches grow with the load, and an idle leader waits for nothing."""
        return self.core.role.kind is Role.LEADER and self.core.log.oldest_write_at is not None

    @property
    def _has_round_on_its_way(self) -> bool:
        """This node leads, and more is on its way, since a moment ago, than waits to follow it: where messages are quick it
        arrives soon, and to share a round is cheaper for everybody than to have one more. As many as are on their way, or
        some dozens, are enough for a round of their own: neither a few clients nor great batches wait for one another."""
        core = self.core
        is_open = core.role.kind is Role.LEADER and core.log.commit < core.log.last and not NODE_CLOCK.is_stopped
        return is_open and NODE_CLOCK.now() < self._gathers_until and not self.proposals.fill_a_round

    def _may_wait(self) -> bool:
        """For the disk, where it is given something to write. Where several calls are under way, or somebody reads,
        more arrives meanwhile and is better taken than left lying."""
        return self.proposals.calls <= 1 and self.core.now >= self._reads_until

    def status(self) -> Status:
        """With every member under its node's id, and the timer in real seconds."""
        status = by_nodes(self.core.status(NODE_CLOCK.now()))
        left_s, total_s, pace = status.timer_left_s, status.timer_total_s, NODE_CLOCK.factor
        if pace == 1 or left_s is None or total_s is None:
            return status
        return attrs.evolve(status, timer_left_s=left_s * pace, timer_total_s=total_s * pace)

    def member_ids(self, node_id: str) -> list[str]:
        """The members that this node is, as far as the configuration knows: one, but for the moment of a change."""
        return [id for id in self.core.members.ids if node_of(id) == node_id]

    def attest(self, nodes: Collection[str]) -> Attestation | None:
        """This member's word for a read that these nodes are asked together; None from one that must not go on."""
        if self._wiring is None or self._fault is not None:
            return None
        self._reads_until = NODE_CLOCK.now() + READING_S
        return attest(self.core, [id for id in self.core.members.ids if node_of(id) in nodes])

    async def change_members(self, changes: tuple[Change, ...]) -> Refused | None:
        """None once the change is appended, in the term of now; else why not."""
        promise = Promise[Refused | None]()
        self._requests.change_members(self.core.term, changes, promise.keep)
        return await promise.value()

    def transfer(self, target: str, answer: Callable[[str], None]) -> None:
        """Hand over leadership; `answer` is called with "" or with why not."""

        def told(refused: Refused | None) -> None:
            if refused is None:
                answer("")
                return
            why = self._raft_events.with_target_named(refused.why)
            self._raft_events.refused("transfer", why)
            answer(str(why))

        self._requests.transfer(next(iter(self.member_ids(target)), target), told)

    async def run(self, wiring: Wiring) -> None:
        """Until cancelled. Whatever it raises, as InvariantViolation, this node must not go on: a turn that was not carried
        out to its end has perhaps lost a Write, or half of an entry."""
        self._wiring = wiring
        self._wakeup.ring()
        try:
            while True:
                with trio.CancelScope(deadline=NODE_CLOCK.real(self._deadline())) as self._sleep:
                    await self._wakeup.heard()
                if self._fault is not None:
                    raise self._fault
                if self._sleep.cancelled_caught:
                    self._tick()
                self.turn()
                while self._to_apply and self._fault is None:
                    await trio.lowlevel.checkpoint()
                    self._tick()  # heartbeats and deadlines do not wait for the end of a long log
                    self.turn()
        finally:
            self._wiring = None  # late news, as of the disk, moves nothing any more
            self.proposals.abandon("this manager is shutting down")
            self.reads.abandon("this manager is shutting down")

    def _deadline(self) -> float:
        due = math.inf if (deadline := self.core.deadline) is None else deadline
        if self.proposals.has_pending and not self._is_writing and self._has_round_on_its_way:
            due = min(due, self._gathers_until)
        return due

    def _tick(self) -> None:
        now, due = NODE_CLOCK.now(), self._deadline()
        if now < due:
            return  # it was put off meanwhile
        if now - due > self._gap_s:
            self.core.feed(Gap(), now)  # the machine slept, not the peers
        self.core.feed(Tick(), now)  # one, however long it was: what is due is due now

    def turn(self) -> None:
        """Carry out what all that was fed has brought about, and apply a slice of what is committed. Never waits. Whatever it
        raises, as InvariantViolation: this node must not go on, and no further turn is taken."""
        wiring = self._wiring
        if wiring is None or self._fault is not None:
            return  # not begun, or over
        try:
            self._turn(wiring)
        except Exception as error:
            self._fault = error
            raise

    def _turn(self, wiring: Wiring) -> None:
        if self.proposals.has_pending and not self._is_writing and not self._has_round_on_its_way:
            self.proposals.flush()
            self._gathers_until = self.core.now + GATHER_S
        effects = self._drain()
        if effects:
            self._carry_out(effects, wiring)
        while (written := wiring.begin_disk(self._may_wait)) is not None:  # what waits for it leaves before all else
            self.core.feed(written, NODE_CLOCK.now())
            self._carry_out(self._drain(), wiring)
        if self._to_apply:
            self._apply_slice(wiring)
            if self.core.has_effects:
                self._carry_out(self._drain(), wiring)
            if self._to_apply:
                self._wakeup.ring()  # the rest when everybody else has had a chance
        deadline, told = NODE_CLOCK.real(self._deadline()), self._sleep.deadline
        if deadline < told or (deadline > told and told < NODE_CLOCK.real(self.core.now) + SOON_S):
            self._sleep.deadline = deadline
        if effects:
            wiring.moved()

    def _drain(self) -> list[Effect]:
        """What leaves with these effects, no later read may join."""
        effects = self.core.drain()
        self.reads.drained()
        return effects

    def _carry_out(self, effects: Sequence[Effect], wiring: Wiring) -> None:
        wiring.send_all(effects)
        for effect in effects:
            match effect:
                case Send():
                    continue
                case Write():
                    wiring.disk(effect)
                case Apply(entries):
                    self._to_apply.extend(entries)
                case Accepted():
                    if not self._requests.settle(effect):
                        self.proposals.accepted(effect)
                case Refused():
                    if not self._requests.settle(effect):
                        self._raft_events.refused("write", effect.why)
                        self.proposals.refused(effect)
                case ReadReady() | ReadRefused():
                    if isinstance(effect, ReadRefused):
                        self._raft_events.refused("read", effect.why)
                    self.reads.settle(effect)
                case RoleChanged():
                    self._gathers_until = NEVER
                    effect.leader = node_of(effect.leader)
                    wiring.role_changed(effect)
                    self._waiting_for_leader.unpark_all()
                case Narrate():
                    self._raft_events.narrate(effect)
                case MembersChanged():
                    wiring.members_changed()
                case Expelled():
                    wiring.expelled(effect.reason)
                case _:
                    wiring.disk(effect)

    def _apply_slice(self, wiring: Wiring) -> None:
        store, index, size_bytes = self.store, 0, 0
        until = trio.current_time() + APPLY_SLICE_S
        for _ in range(min(APPLY_SLICE_ENTRIES, len(self._to_apply))):
            entry = self._to_apply.popleft()
            index = entry.index
            size_bytes += len(entry.data)
            results: Sequence[Result] = ()
            if entry.kind is EntryKind.TRANSACTIONS:
                results = store.apply(index, entry.term, entry.data)
                self.transactions_applied += len(results)
            else:
                store.skip(index, entry.term)
            self.proposals.applied(index, entry.term, results)  # any kind may stand in a write's place
            if size_bytes >= APPLY_SLICE_BYTES or trio.current_time() >= until:
                break
        self.core.feed(Applied(index), NODE_CLOCK.now())
        wiring.applied(index)

    def installed(self, effect: InstallSnapshot, state: Frozen) -> None:
        """A leader's snapshot is on our disk; `state` is what it holds, and takes the place of ours."""
        self._to_apply.clear()
        self.store.adopt(state)
        self.proposals.passed_over(effect.mark.index)
        self.feed(SnapshotInstalled(effect.mark))
