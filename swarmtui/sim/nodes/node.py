"""One simulated node: the real core, a simulated disk, a small state machine, and a clock of its own."""

import random
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial

import attrs

from swarmtui.raft.configuration import Configuration
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import (
    Accepted,
    Apply,
    Compact,
    Effect,
    Expelled,
    InstallSnapshot,
    MembersChanged,
    Narrate,
    ReadChunk,
    ReadReady,
    ReadRefused,
    Refused,
    Role,
    RoleChanged,
    Send,
    Write,
    WriteChunk,
)
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import Applied, Gap, Input, SnapshotInstalled, SnapshotTaken, Tick
from swarmtui.raft.messages import AnyMessage, SnapshotMark
from swarmtui.raft.notes import Note
from swarmtui.sim.hardware.clock import SimulatedClock
from swarmtui.sim.hardware.disk import CrashKind, DropLog, SaveSnapshot, SimulatedDisk, checksum
from swarmtui.sim.hardware.files import StoredDisk
from swarmtui.sim.nodes.machine import StateMachine, StoreMachine
from swarmtui.sim.nodes.requests import Requests
from swarmtui.sim.nodes.simulation import Simulation
from swarmtui.storage.errors import StorageError
from swarmtui.store import Store


@attrs.define
class NodeHooks:
    """Callbacks from the nodes to the layers built on top of them."""

    transmit: Callable[[SimulatedNode, AnyMessage], None]  # sends a Raft message
    # Carries out a crash that was planned between two effects.
    crash: Callable[[SimulatedNode], None] = lambda node: node.crash(CrashKind.POWER)
    # Called after an entry is applied for the first time on any node.
    first_applied: Callable[[Store], None] = lambda store: None
    after_step: list[Callable[[SimulatedNode], None]] = attrs.Factory(list)  # called after a node has run its effects


class SimulatedNode:
    """A Raft node. `core` is None while it is down. While it is paused, `paused_since` is when the pause began."""

    def __init__(
        self, sim: Simulation, hooks: NodeHooks, id: str, configuration: Configuration, genesis: Entry | None
    ) -> None:
        self.sim = sim
        self.hooks = hooks
        self.id = id
        self.has_joined_later = genesis is None
        self.is_retired = False  # it was removed from the cluster and has stopped
        disk_rng = random.Random(f"disk {sim.seed} {id}")
        segment_bytes = sim.parameters.segment_bytes
        self.disk: SimulatedDisk
        if segment_bytes:
            has_backups = sim.parameters.copies_rate > 0
            self.disk = StoredDisk(configuration, genesis, disk_rng, id, segment_bytes, counts_starts=has_backups)
        else:
            self.disk = SimulatedDisk(configuration, genesis, disk_rng)
        self.core: RaftCore | None = None
        self.machine = self._new_machine()
        self.incarnation = 0  # incremented on each start and crash, to invalidate stale callbacks
        self.paused_since: float | None = None
        self.is_disk_hung = False  # the disk completes nothing until the next crash
        self.has_undetected_damage = False  # the disk has damage that is not yet detected
        self.lost = False  # the disk is unusable, so the node never starts again
        self.effects_left = 0  # effects to carry out before a planned crash; 0 if none is planned
        self.to_apply: deque[Entry] = deque()  # committed entries that are applied late
        self.held_back: list[Callable[[], None]] = []  # what has arrived during a pause, to be run on resuming
        self.tick_at: float | None = None  # the simulation time of the next tick; timers for other times are stale
        self.clock = SimulatedClock(lambda: sim.now)
        self.commit_seen = 0  # the highest commit index that the observer has checked on this node
        self.snapshot_due_after = 0  # the next snapshot is taken once this index is applied
        self.is_saving_snapshot = False
        self.requests = Requests(sim, self)

    def _new_machine(self) -> StateMachine:
        return StoreMachine() if self.sim.parameters.with_store else StateMachine()

    # ---- starting, crashing and pausing ----

    @property
    def cannot_restart(self) -> bool:
        """Whether the node will never start again."""
        return self.lost or self.is_retired

    @property
    def is_running(self) -> bool:
        return self.core is not None and self.paused_since is None

    def start(self) -> None:
        sim = self.sim
        self.incarnation += 1
        if not self._open_disk():
            return
        self.clock.reset(sim.parameters.clock_drift, sim.rng)
        restored = self.disk.restore()
        self.machine = self._new_machine()
        if restored.snapshot is not None:
            self.machine.load(self.disk.snapshots[restored.snapshot])
        self.core = RaftCore(
            node_id=self.id,
            cluster="sim",
            options=sim.parameters.options,
            restored=restored,
            draw=random.Random(f"core {sim.seed} {self.id} {self.incarnation}").random,
            now=self.clock.time,
        )
        self.commit_seen = self.core.log.commit
        self.snapshot_due_after = self.machine.index + sim.parameters.snapshot_entries
        self.is_saving_snapshot = self.is_disk_hung = False
        self.tick_at = None
        sim.note(self.id, "start", None)
        self.run_effects()

    def _open_disk(self) -> bool:
        """Open the disk. If it is damaged, mark the node as lost and return False."""
        try:
            self.disk.reopen()
        except StorageError as error:
            if not self.has_undetected_damage:
                raise InvariantViolation("a disk that nobody damaged can be read", node=self.id, error=error) from None
            self.lose_disk(str(error))
            return False
        self.has_undetected_damage = False
        return True

    def lose_disk(self, reason: str) -> None:
        """Take the node out for good, because a voter that has forgotten its vote must not vote again."""
        self.lost = True
        self.has_undetected_damage = False
        self.sim.note(self.id, f"lost: {reason}", None)
        self.sim.counts["disks lost"] += 1

    def crash(self, kind: CrashKind) -> None:
        """Lose the node's memory, and some or all of the writes that the disk has not yet reported."""
        self.sim.note(self.id, f"crash ({kind})", None)
        self.core = None
        self.incarnation += 1
        self.disk.crash(kind)
        self.paused_since = None
        self.effects_left = 0
        self.held_back.clear()
        self.to_apply.clear()
        self.requests.reset()

    def _retire(self, incarnation: int) -> None:
        if self.incarnation == incarnation and self.core is not None:
            self.crash(CrashKind.KILLED)
            self.is_retired = True
            self.sim.counts["retired"] += 1

    def resume(self) -> None:
        """Resume a paused node and deliver the inputs held back. A long pause is usually reported first (`Gap`)."""
        paused_s = self.sim.now - (self.paused_since or 0.0)
        self.paused_since = None
        self.sim.note(self.id, f"resume after {paused_s:.3f} s", None)
        held_actions = self.held_back
        self.held_back = []
        if paused_s > self.sim.parameters.options.election_timeout_s and self.sim.rng.random() < 0.8:
            self.feed(Gap())
        for action in held_actions:
            action()
        self.schedule_tick()

    def remove_clock_drift(self) -> None:
        self.clock.remove_drift()
        self.tick_at = None
        if self.core is not None:
            self.schedule_tick()

    # ---- inputs and effects ----

    def feed(self, event: Input) -> None:
        """Feed an input to the core and drain its effects. Sometimes delay the drain, as a busy node does."""
        if self.core is None:
            return
        if self.paused_since is not None:
            self.held_back.append(partial(self.feed, event))
            return
        self.feed_without_drain(event)
        self.run_effects_soon()

    def feed_without_drain(self, event: Input) -> None:
        assert self.core is not None
        self.sim.note(self.id, "<", event)
        self.core.feed(event, self.clock.time)

    def run_when_unpaused(self, action: Callable[[], None]) -> None:
        if self.paused_since is not None:
            self.held_back.append(action)
        else:
            action()

    def run_effects_soon(self) -> None:
        """Run the effects now or, with the chance `Parameters.batching`, a moment later along with further ones."""
        sim = self.sim
        batching = sim.parameters.batching
        if batching and sim.rng.random() < batching:
            sim.after(sim.rng.uniform(0, 0.002), self.run_effects_if_alive, self.incarnation)
        else:
            self.run_effects()

    def run_effects_if_alive(self, incarnation: int) -> None:
        if incarnation == self.incarnation and self.is_running:
            self.run_effects()

    def run_effects(self) -> None:
        """Drain the core and carry out its effects, until applying entries produces no more. This is one step."""
        core = self.core
        assert core is not None
        sim = self.sim
        self.requests.flush()
        while True:
            effects = core.drain()
            self.requests.reads.start_new_batch()
            if core.log.commit > self.commit_seen:
                sim.observer.check_commit(self, core.log.commit)
                self.commit_seen = core.log.commit
            applied_index = 0
            for effect in effects:
                if self.effects_left:
                    self.effects_left -= 1
                    if not self.effects_left:
                        self.hooks.crash(self)
                        return
                sim.note(self.id, ">", effect)
                kind = type(effect)
                if kind is Send:
                    self.hooks.transmit(self, effect.message)  # type: ignore[union-attr]
                elif kind is Apply:
                    applied_index = self._apply_soon(effect.entries)  # type: ignore[union-attr]
                else:
                    self._carry_out(effect)
            if not applied_index:
                break
            core.feed(Applied(applied_index), self.clock.time)
            sim.note(self.id, "<", Applied(applied_index))
        self.schedule_tick()
        self._snapshot_if_due()
        for hook in self.hooks.after_step:
            hook(self)

    def _carry_out(self, effect: Effect) -> None:
        sim = self.sim
        core = self.core
        assert core is not None
        if isinstance(effect, Write | InstallSnapshot | WriteChunk | ReadChunk):
            if isinstance(effect, Write):
                sim.observer.check_log_write(self, effect)
            self._submit_to_disk(effect)
        elif isinstance(effect, Compact):
            self._submit_to_disk(DropLog(effect.index))
        elif isinstance(effect, RoleChanged):
            if effect.role is Role.LEADER:
                sim.observer.check_new_leader(self, effect.term)
                self.requests.terms_led.add(effect.term)
        elif isinstance(effect, Accepted):
            self.requests.on_accepted(effect)
        elif isinstance(effect, ReadReady | ReadRefused):
            self.requests.resolve_read(effect)
        elif isinstance(effect, MembersChanged):
            sim.counts["configurations"] += 1
            sim.observer.check_member_change(self, effect)
        elif isinstance(effect, Expelled):
            sim.observer.check_expulsion(self)
            sim.after(sim.rng.expovariate(100.0), self._retire, self.incarnation)
        elif isinstance(effect, Narrate) and effect.what is Note.TRUNCATED:
            sim.observer.record_truncation(self, effect.term)
        elif isinstance(effect, Refused):
            sim.counts[f"refused {effect.rule}"] += 1
            self.requests.on_refused(effect)

    def _apply_soon(self, entries: tuple[Entry, ...]) -> int:
        """Apply the entries now, or queue them to be applied late. Return the last index applied now, or 0."""
        late_s = self.sim.parameters.apply_late_s
        if not late_s and not self.to_apply:
            return self._apply(entries)
        if not self.to_apply:
            self.sim.after(self.sim.rng.uniform(0, late_s), self._apply_queued_entries, self.incarnation)
        self.to_apply.extend(entries)
        return 0

    def _apply_queued_entries(self, incarnation: int) -> None:
        if incarnation != self.incarnation or not self.to_apply:
            return
        if self.paused_since is not None:
            self.held_back.append(partial(self._apply_queued_entries, incarnation))
            return
        count = self.sim.rng.randint(1, len(self.to_apply))
        index = self._apply(tuple(self.to_apply.popleft() for _ in range(count)))
        if self.to_apply:
            late_s = self.sim.parameters.apply_late_s
            self.sim.after(self.sim.rng.uniform(0, late_s), self._apply_queued_entries, incarnation)
        self.feed(Applied(index))

    def _apply(self, entries: Sequence[Entry]) -> int:
        """Apply the entries to the state machine, and return the index of the last one."""
        observer = self.sim.observer
        for entry in entries:
            results = self.machine.apply(entry)
            is_first = observer.check_durable_apply(self, entry, self.machine.digest)
            if is_first and isinstance(self.machine, StoreMachine):
                self.hooks.first_applied(self.machine.store)
            self.requests.on_applied(entry, results)
        return entries[-1].index

    def schedule_tick(self) -> None:
        """Set a timer for the core's deadline. A timer that fires too early only sets a new one."""
        deadline = None if self.core is None else self.core.deadline
        if deadline is None:
            return
        due_at = self.clock.to_simulation_time(deadline)
        if self.tick_at is None or due_at < self.tick_at - 1e-9:
            late_s = self.sim.parameters.tick_late_s
            due_at = max(due_at, self.sim.now)
            if late_s:
                due_at += self.sim.rng.uniform(0, late_s)
            self.tick_at = due_at
            self.sim.at(due_at, self._on_timer, self.incarnation, due_at)

    def _on_timer(self, incarnation: int, due_at: float) -> None:
        if incarnation != self.incarnation or self.tick_at != due_at:
            return
        self.tick_at = None
        if not self.is_running:
            return
        assert self.core is not None
        deadline = self.core.deadline
        if deadline is not None and self.clock.has_reached(deadline):
            self.feed(Tick())
        self.requests.expire_writes()
        self.schedule_tick()

    # ---- the disk ----

    def _submit_to_disk(
        self, operation: Write | InstallSnapshot | WriteChunk | ReadChunk | SaveSnapshot | DropLog
    ) -> None:
        self.disk.waiting.append(operation)
        self._start_disk_batch()

    def _start_disk_batch(self) -> None:
        if not self.is_disk_hung and self.disk.take_batch():
            self.sim.after(self.sim.draw_sync_duration(), self._on_disk_synced, self.incarnation)

    def _on_disk_synced(self, incarnation: int) -> None:
        """Finish the disk's batch and report it. During a pause the disk works on, but its reports are held back."""
        if incarnation != self.incarnation or self.is_disk_hung:
            return
        old_entries = list(self.disk.entries)
        base = self.disk.base
        truncates = any(
            isinstance(operation, Write) and operation.truncate_after is not None for operation in self.disk.working
        )
        reports = self.disk.finish_batch()
        if truncates:
            dropped = [
                entry
                for entry in old_entries
                if entry.index > base and not self.disk.has_entry(entry.index, entry.term)
            ]
            self.sim.observer.check_disk_truncation(self, dropped)
        for report in reports:
            if self.incarnation != incarnation:
                return  # the node crashed while handling the previous report
            if isinstance(report, SnapshotTaken):
                self.is_saving_snapshot = False
            elif isinstance(report, SnapshotInstalled):
                self._restore_machine(report.mark)
            self.feed(report)
        self._start_disk_batch()

    def _restore_machine(self, mark: SnapshotMark) -> None:
        self.to_apply.clear()
        self.machine = self._new_machine()
        self.machine.load(self.disk.snapshots[mark])
        self.snapshot_due_after = mark.index + self.sim.parameters.snapshot_entries
        self.requests.proposals.on_snapshot_installed(mark.index)
        self.sim.observer.check_restored_snapshot(self, self.machine.index, self.machine.digest)
        self.sim.counts["snapshots installed"] += 1

    def _snapshot_if_due(self) -> None:
        core = self.core
        if (
            core is None
            or self.is_saving_snapshot
            or self.machine.index < self.snapshot_due_after
            or core.incoming.is_installing
        ):
            return
        index = self.machine.index
        term = core.term_at(index)
        if term is None or index != core.applied:
            return
        self.is_saving_snapshot = True
        self.snapshot_due_after = index + self.sim.parameters.snapshot_entries
        data = self.machine.snapshot()
        self.sim.observer.check_state_machine(self)
        mark = SnapshotMark(index, term, core.configuration_at(index), len(data), checksum(data))
        self._submit_to_disk(SaveSnapshot(mark, data))
        self.sim.counts["snapshots taken"] += 1
