"""Proposals on a single-member cluster: batching into entries, outcomes and timeouts."""

import math

import attrs
import pytest
import trio
import trio.testing

from swarmtui.node.replication import consensus as consensus_module
from swarmtui.node.replication import proposals as proposals_module
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import Bundle
from swarmtui.objects.operations import Create, Remove, Transaction, Update, Verdict
from swarmtui.objects.records import KeyValue, Lease, Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ServiceSpec
from swarmtui.raft.entries import EntryKind
from swarmtui.raft.inputs import Tick
from swarmtui.stretched_clock import StretchedClock
from swarmtui.wire.node_calls import Fate
from tests.node.sole_leader import put, start_sole_leader
from tests.support.waiting import FOREVER_S, PATIENCE_S


async def test_a_write_is_answered_once_it_is_applied(sole_leader):
    consensus, _ = sole_leader
    term = consensus.status().term
    (outcome,) = await consensus.proposals.submit([put("color", b"green")], term, 5)
    assert outcome.fate is Fate.DONE
    assert consensus.store.get(KeyValue, "color").value == b"green"
    assert consensus.store.get(KeyValue, "color").version == outcome.result.index


async def test_nothing_is_acknowledged_before_the_disk_has_it(sole_leader):
    consensus, disk = sole_leader
    disk.held = True
    outcomes = []

    async def write() -> None:
        outcomes.extend(await consensus.proposals.submit([put("k", b"v")], consensus.status().term, 60))

    async with trio.open_nursery() as writers:
        writers.start_soon(write)
        with trio.fail_after(PATIENCE_S):
            while not disk.writes or not disk.writes[-1].entries or disk.writes[-1].entries[-1].kind is EntryKind.NOOP:
                await trio.lowlevel.checkpoint()
        assert outcomes == []
        assert consensus.store.get(KeyValue, "k") is None
        disk.release()
    assert outcomes[0].fate is Fate.DONE


async def test_wait_until_all_decided_waits_for_the_last_pending_write(sole_leader):
    consensus, disk = sole_leader
    await consensus.proposals.wait_until_all_decided()  # returns at once
    disk.held = True
    answered = trio.Event()

    async def write() -> None:
        await consensus.proposals.submit([put("k", b"v")], consensus.status().term, FOREVER_S)
        answered.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(write)
        await trio.testing.wait_all_tasks_blocked()
        with trio.move_on_after(0.01) as waited:
            await consensus.proposals.wait_until_all_decided()
        assert waited.cancelled_caught
        disk.release()
        with trio.fail_after(PATIENCE_S):
            await consensus.proposals.wait_until_all_decided()
    assert answered.is_set()


async def test_writes_proposed_during_a_disk_write_share_the_next_entry(sole_leader):
    consensus, disk = sole_leader
    term = consensus.status().term
    disk.held = True
    outcomes = {}

    async def write(key: str) -> None:
        (outcomes[key],) = await consensus.proposals.submit([put(key, b"v")], term, 60)

    async with trio.open_nursery() as writers:
        for key in ("first", "second", "third", "fourth"):  # each in its own scheduler pass
            writers.start_soon(write, key)
            await trio.testing.wait_all_tasks_blocked()
        carried = [entry for write in disk.writes for entry in write.entries if entry.kind is EntryKind.TRANSACTIONS]
        assert len(carried) == 1
        disk.release()
    indexes = {key: outcome.result.index for key, outcome in outcomes.items()}
    assert indexes["second"] == indexes["third"] == indexes["fourth"] == indexes["first"] + 1


async def test_a_write_that_times_out_while_queued_is_refused_and_not_appended(sole_leader):
    consensus, disk = sole_leader
    term = consensus.status().term
    disk.held = True
    outcomes = {}

    async def write(key: str, timeout_s: float) -> None:
        outcomes[key] = await consensus.proposals.submit([put(key, b"1"), put(key + "!", b"2")], term, timeout_s)

    async with trio.open_nursery() as writers:
        for key, timeout_s in (("a", 60), ("b", 60), ("hurried", 0.05), ("c", 60)):
            writers.start_soon(write, key, timeout_s)
            await trio.testing.wait_all_tasks_blocked()
        with trio.fail_after(PATIENCE_S):
            while "hurried" not in outcomes:
                await trio.lowlevel.checkpoint()
        disk.release()
    assert [(one.fate, one.rule) for one in outcomes.pop("hurried")] == [(Fate.REFUSED, "timeout")] * 2
    assert {one.fate for told in outcomes.values() for one in told} == {Fate.DONE}
    assert {key.id for key in consensus.store.keys("")} == {"a", "a!", "b", "b!", "c", "c!"}


async def test_each_transaction_gets_its_own_outcome_even_across_entries(sole_leader):
    consensus, _ = sole_leader
    asked = [put("k", b"1"), put("", b"bad"), put("j", b"1"), put("k", b"2"), put("k", b"3", 77), put("l", b"1")]
    outcomes = await consensus.proposals.submit(asked, consensus.status().term, 5)
    assert [one.fate for one in outcomes] == [
        Fate.DONE,
        Fate.REFUSED,
        Fate.DONE,
        Fate.DONE,
        Fate.REFUSED,
        Fate.DONE,
    ]
    assert [one.rule for one in outcomes] == ["", "invalid", "", "", "conflict", ""]
    first = outcomes[0].result.index
    assert [one.result.index - first for one in outcomes if one.result is not None] == [0, 0, 1, 2, 2]


async def test_two_writes_of_one_key_in_flight_get_versions_of_their_own(sole_leader):
    consensus, _ = sole_leader
    outcomes = await consensus.proposals.submit([put("k", b"1"), put("k", b"2")], consensus.status().term, 5)
    assert [outcome.fate for outcome in outcomes] == [Fate.DONE, Fate.DONE]
    assert outcomes[0].result.index < outcomes[1].result.index


async def test_only_one_of_eight_concurrent_compare_and_swaps_succeeds(sole_leader):
    consensus, _ = sole_leader
    term = consensus.status().term
    (first,) = await consensus.proposals.submit([put("k", b"0")], term, 5)
    outcomes = await consensus.proposals.submit([put("k", b"x", first.result.index) for _ in range(8)], term, 5)
    assert [outcome.fate for outcome in outcomes].count(Fate.DONE) == 1
    conflicts = [outcome.result for outcome in outcomes if outcome.fate is Fate.REFUSED]
    assert len(conflicts) == 7
    assert all(result.verdict is Verdict.CONFLICT and result.expected == first.result.index for result in conflicts)


async def test_a_proposal_for_another_term_is_refused(sole_leader):
    consensus, _ = sole_leader
    (outcome,) = await consensus.proposals.submit([put("k", b"v")], consensus.status().term + 1, 5)
    assert outcome.fate is Fate.REFUSED
    assert outcome.rule in ("wrong-term", "not-leader")


async def test_a_write_that_is_not_durable_in_time_is_unknown_and_not_refused(sole_leader):
    consensus, disk = sole_leader
    disk.held = True
    with trio.fail_after(60):
        (outcome,) = await consensus.proposals.submit([put("k", b"v")], consensus.status().term, 0.2)
    assert outcome.fate is Fate.UNKNOWN


@pytest.mark.parametrize("factor", [1, 4])
async def test_each_write_times_out_at_its_own_time_while_the_disk_hangs(nursery, autojump_clock, monkeypatch, factor):
    clock = StretchedClock()
    for module in (consensus_module, proposals_module):
        monkeypatch.setattr(module, "NODE_CLOCK", clock)
    consensus, disk = await start_sole_leader(nursery)
    await consensus.proposals.submit([put("k", b"v")], consensus.core.term, 1 / 32)  # its timeout is left over
    disk.held = True
    waited_s = {}

    async def write(timeout_s: float) -> None:
        began = trio.current_time()
        await consensus.proposals.submit([put("k", b"v")], consensus.core.term, timeout_s)
        waited_s[timeout_s] = trio.current_time() - began

    timeouts_s = (8, 1 / 128, 1 / 16, 1 / 256, 1 / 4)  # only the first is appended, and outlasts the leadership
    async with trio.open_nursery() as writers:
        for timeout_s in timeouts_s:
            writers.start_soon(write, timeout_s)
            await trio.testing.wait_all_tasks_blocked()
        if factor != 1:
            clock.set(factor)
            consensus.feed(Tick())  # as the node does when slow motion changes
    assert waited_s == {timeout_s: timeout_s * factor for timeout_s in timeouts_s}


@pytest.mark.parametrize("timeout_s", [0, -1, math.nan])
async def test_a_write_without_a_positive_timeout_is_refused_and_not_appended(sole_leader, timeout_s):
    consensus, _ = sole_leader
    (outcome,) = await consensus.proposals.submit([put("a", b"v")], consensus.core.term, timeout_s)
    assert (outcome.fate, outcome.rule) == (Fate.REFUSED, "timeout")
    await consensus.proposals.submit([put("b", b"v")], consensus.core.term, 5)
    assert [key.id for key in consensus.store.keys("")] == ["b"]


async def test_a_write_after_the_driver_has_stopped_is_refused(autojump_clock):
    async with trio.open_nursery() as nursery:
        consensus, _ = await start_sole_leader(nursery)
        nursery.cancel_scope.cancel()
    with trio.fail_after(60):
        (outcome,) = await consensus.proposals.submit([put("k", b"v")], consensus.core.term, 5)
    assert outcome.fate is Fate.REFUSED


async def test_malformed_transactions_never_reach_the_log(sole_leader):
    consensus, disk = sole_leader
    before = len(disk.writes)
    (outcome,) = await consensus.proposals.submit([put("", b"v")], consensus.status().term, 5)
    assert outcome.fate is Fate.REFUSED
    assert outcome.rule == "invalid"
    assert len(disk.writes) == before


async def test_a_malformed_bundle_is_refused_as_a_whole(sole_leader):
    consensus, disk = sole_leader
    before = len(disk.writes)
    bundle = Bundle.of([encode(put("k", b"v")), b"\xc1"])
    outcomes = await consensus.proposals.submit_encoded(bundle, consensus.status().term, 5)
    assert [(outcome.fate, outcome.rule) for outcome in outcomes] == [(Fate.REFUSED, "invalid")] * 2
    assert (len(disk.writes), consensus.proposals.count, consensus.proposals.pending_call_count) == (before, 0, 0)


async def test_an_unencodable_transaction_is_refused_without_affecting_the_others(sole_leader):
    consensus, _ = sole_leader
    asked = [put("k", b"v", 2**70), put("k", b"v")]
    outcomes = await consensus.proposals.submit(asked, consensus.status().term, 5)
    assert [outcome.fate for outcome in outcomes] == [Fate.REFUSED, Fate.DONE]


async def test_a_full_disk_refuses_writes_with_the_rule_disk(sole_leader):
    consensus, _ = sole_leader
    consensus.proposals.refusal_reason = "n1's disk has 3 bytes free, 10 are reserved; free some space"
    (outcome,) = await consensus.proposals.submit([put("k", b"v")], consensus.status().term, 5)
    assert (outcome.fate, outcome.rule) == (Fate.REFUSED, "disk")


async def test_a_disk_below_its_reserve_refuses_only_new_data(sole_leader):
    consensus, _ = sole_leader

    async def refusal_of(operation) -> str:
        (outcome,) = await consensus.proposals.submit([Transaction((operation,))], consensus.status().term, 5)
        return outcome.rule

    def update(cls, id: str, **changes) -> Update:
        stored = consensus.store.get(cls, id)
        return Update(attrs.evolve(stored, **changes), version=stored.version)

    (write,) = put("k", b"v").operations
    for operation in (write, Create(Lease(id="l")), Create(Service(id="s", spec=ServiceSpec("web")))):
        assert not await refusal_of(operation)
    consensus.proposals.new_data_refusal = "free some space"
    assert await refusal_of(write) == "disk"
    assert await refusal_of(Create(Service(id="t", spec=ServiceSpec("db")))) == "disk"
    assert await refusal_of(update(Service, "s", spec=ServiceSpec("web", labels={"a": "x" * 1000}))) == "disk"
    assert not await refusal_of(update(Service, "s", run_state=RunState.STOPPED))
    assert not await refusal_of(update(Lease, "l"))
    assert not await refusal_of(Create(Task(id="t", service_id="s", service_name="web")))
    assert not await refusal_of(Remove(KeyValue.TABLE, "k"))
