"""The Raft driver: when it ticks, how it shares the event loop, and that errors end the node."""

from types import SimpleNamespace

import pytest
import trio
import trio.testing

from swarmtui.node.replication.consensus import APPLY_SLICE_BYTES, APPLY_SLICE_S, TIMER_IMMINENT_S, Consensus
from swarmtui.node.reporting.events import Events
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.raft.attestation import Attestation
from swarmtui.raft.effects import Apply, Role
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import Applied, Gap, Tick
from swarmtui.store import Store
from tests.node.sole_leader import UNWIRED, put, start_sole_leader
from tests.support.waiting import PATIENCE_S


async def test_a_manager_attests_until_it_has_failed(sole_leader):
    consensus, _ = sole_leader
    await consensus.reads.confirm(1.0)
    core = consensus.core
    assert consensus.attest(["a", "stranger"]) == Attestation("a", core.term, "a", core.log.commit, ("a",))
    consensus._error = InvariantViolation("a rule")
    attestation, consensus._error = consensus.attest(["a"]), None
    assert attestation is None


async def test_reads_are_confirmed_by_a_leader(sole_leader):
    consensus, _ = sole_leader
    assert await consensus.reads.confirm(1) == ""


class TickingCore:
    """A fake core that wants a tick every 0.1 s, like a leader, and records its inputs."""

    def __init__(self) -> None:
        self.now = trio.current_time()
        self.deadline = self.now + 0.1
        self.fed: list[type] = []
        self.drains = 0

    def feed(self, event, now: float) -> None:
        self.now = now
        self.fed.append(type(event))
        if isinstance(event, Tick):
            self.deadline = now + 0.1

    effect_count = 0

    def drain(self) -> list:
        self.drains += 1
        return []


def driver_for(core: TickingCore, store: Store | None = None) -> Consensus:
    return Consensus(core, store or Store(), Events("n1"), election_timeout_s=0.5)


async def test_a_suspended_machine_causes_one_gap_and_one_tick(nursery, autojump_clock):
    core = TickingCore()
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.sleep(0.15)
    core.fed.clear()
    autojump_clock.jump(60)
    await trio.sleep(0.25)
    assert core.fed == [Gap, Tick, Tick, Tick]


async def test_a_postponed_deadline_causes_no_early_tick(nursery, autojump_clock):
    core = TickingCore()
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.sleep(0.05)
    core.fed.clear()
    core.deadline = trio.current_time() + 0.1  # the driver does not postpone its timer right away
    consensus.step()
    await trio.sleep(0.08)
    assert core.fed == []
    await trio.sleep(0.04)
    assert core.fed == [Tick]


async def test_postponing_an_imminent_deadline_resets_the_timer(nursery, autojump_clock):
    """Otherwise a leader that keeps postponing a commit notice would wake up needlessly every few milliseconds."""
    core = TickingCore()
    core.deadline = core.now + TIMER_IMMINENT_S / 2
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.testing.wait_all_tasks_blocked()
    core.deadline = core.now + 0.1
    consensus.step()
    core.drains = 0
    await trio.sleep(0.09)
    assert core.drains == 0
    await trio.sleep(0.02)
    assert core.fed == [Tick]


async def test_ticks_go_on_while_inputs_keep_the_driver_busy(nursery, mock_clock):
    core = TickingCore()
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    for index in range(1000):
        consensus.feed(Applied(index))
        mock_clock.jump(0.001)
        await trio.lowlevel.checkpoint()
    assert core.fed.count(Tick) == 9
    assert Gap not in core.fed


async def test_an_input_does_not_make_the_driver_set_a_new_timer(nursery, mock_clock):
    """Every single write wakes the driver, and would otherwise pay for a new cancel scope."""
    core = TickingCore()
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.testing.wait_all_tasks_blocked()
    timer, drains = consensus._sleep, core.drains
    consensus.feed(Applied(1))
    await trio.testing.wait_all_tasks_blocked()
    assert core.drains == drains + 1
    assert consensus._sleep is timer


class LongLogCore(TickingCore):
    """A fake core that commits a long log all at once."""

    def __init__(self, entries: tuple[Entry, ...]) -> None:
        super().__init__()
        self.entries = entries
        self.role = SimpleNamespace(kind=Role.FOLLOWER)
        self.log = SimpleNamespace(oldest_write_at=None)

    def drain(self) -> list:
        entries, self.entries = self.entries, ()
        return [Apply(entries)] if entries else []


def long_log(count: int, data: bytes = b"") -> tuple[Entry, ...]:
    return tuple(Entry(index, 1, EntryKind.TRANSACTIONS, data) for index in range(1, count + 1))


async def test_heartbeats_go_on_while_a_long_log_is_applied(nursery, autojump_clock, monkeypatch):
    core, store = LongLogCore(long_log(1000)), Store()

    def apply(index: int, term: int, data: bytes) -> list:
        autojump_clock.jump(0.002)
        return []

    monkeypatch.setattr(store, "apply", apply)
    consensus = driver_for(core, store)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.testing.wait_all_tasks_blocked()
    assert core.fed.count(Applied) == 1000 * 0.002 / APPLY_SLICE_S
    assert core.fed.count(Tick) >= 15
    assert Gap not in core.fed  # being busy is not a gap


async def test_large_entries_are_applied_in_small_slices(nursery):
    core = LongLogCore(long_log(8, bytes(APPLY_SLICE_BYTES // 2)))
    consensus = driver_for(core)
    nursery.start_soon(consensus.run, UNWIRED)
    await trio.testing.wait_all_tasks_blocked()
    assert core.fed.count(Applied) == 4
    assert consensus.store.index == 8


def raise_violation(*_: object) -> list:
    raise InvariantViolation("one leader in a term", term=1)


@pytest.mark.parametrize("verb", ["drain", "feed"])
async def test_an_invariant_violation_ends_the_node_instead_of_reaching_the_caller(verb, monkeypatch):
    core = TickingCore()
    core.role, core.log = SimpleNamespace(kind=Role.FOLLOWER), SimpleNamespace(oldest_write_at=None)
    consensus = driver_for(core)
    with pytest.raises(BaseExceptionGroup) as raised:  # noqa: PT012 - where it is raised is the point
        async with trio.open_nursery() as nursery:
            nursery.start_soon(consensus.run, UNWIRED)
            await trio.testing.wait_all_tasks_blocked()
            monkeypatch.setattr(core, verb, raise_violation)
            called = False
            consensus.proposals.begin(Bundle.of([encode(put("k", b"v"))]), 1, lambda outcomes: None)
            consensus.reads.begin(lambda reason: None)
            called = True
            with trio.fail_after(PATIENCE_S):
                await trio.sleep_forever()
    assert called
    assert raised.group_contains(InvariantViolation)


async def test_no_step_runs_after_one_has_failed():
    """Its Write never reached the disk, so acknowledging a later Write would wrongly cover it."""

    def fail(effect) -> None:
        raise ValueError("a fault of this program")

    with pytest.raises(BaseExceptionGroup) as raised:  # noqa: PT012 - where it is raised is the point
        async with trio.open_nursery() as nursery:
            consensus, disk = await start_sole_leader(nursery)
            await trio.testing.wait_all_tasks_blocked()
            wiring, before = consensus._wiring, len(disk.writes)
            wiring.enqueue_disk = fail
            called = False
            consensus.proposals.begin(Bundle.of([encode(put("k", b"v"))]), consensus.core.term, lambda outcomes: None)
            with pytest.raises(ValueError, match="a fault"):
                consensus.step()
            called = True
            wiring.enqueue_disk = disk.enqueue
            consensus.step()
            consensus.feed_and_step(Tick())
            assert len(disk.writes) == before
            with trio.fail_after(PATIENCE_S):
                await trio.sleep_forever()
    assert called
    assert raised.group_contains(ValueError)
