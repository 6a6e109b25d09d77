"""Slow motion: the stretched clock, and the order in which the pace changes."""

import math

import pytest
import trio
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.commands.verbs.timers import parse_pace
from swarmtui.host.faults import FaultTable, InvalidFault
from swarmtui.host.pacing import Pacing
from swarmtui.node.reporting import refusals
from swarmtui.objects.events.data import Reason
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.faults.slow_motion import PACE_MAX, PACE_STEPS, STOPPED_TRANSIT_MAX_S, Stretch, step_pace
from swarmtui.raft.reasons import Why
from swarmtui.stretched_clock import NodeClock, StretchedClock


@pytest.mark.slow
@pytest.mark.any_user
@given(st.lists(st.sampled_from(PACE_STEPS)))
def test_heartbeats_never_become_slower_than_timers_while_the_pace_changes(paces):
    before = Stretch()
    for pace in paces:
        after = before.towards(pace)
        assert max(before.beats, after.beats) <= min(before.timers, after.timers)
        assert after.towards(pace) == Stretch(pace, pace)
        before = after


@pytest.mark.parametrize("pace", PACE_STEPS)
def test_timers_stop_last_and_start_first(pace):
    slowest = Stretch(pace, pace).towards(PACE_MAX).towards(PACE_MAX)
    stopped = slowest.towards(PACE_MAX, stop=True)
    assert Stretch(pace, pace).towards(PACE_MAX, stop=True).is_stopped is (pace == PACE_MAX)
    assert stopped == stopped.towards(PACE_MAX, stop=True) == Stretch(PACE_MAX, PACE_MAX, is_stopped=True)
    assert stopped.towards(pace) == slowest


async def test_a_stopped_clock_lets_no_wait_end_but_messages_still_travel(autojump_clock):
    clock, year_s = NodeClock(), 365 * 86400
    with clock.move_on_after(4):
        await trio.sleep(1)
        clock.stretch(Stretch(PACE_MAX, PACE_MAX, is_stopped=True), election_timeout_s=1)
        with clock.links.move_on_after(clock.transit_s):
            await trio.sleep_forever()
        await trio.sleep(year_s)
        assert clock.now() == 1
        clock.stretch(Stretch(), election_timeout_s=1)
        await trio.sleep_forever()
    assert trio.current_time() == pytest.approx(4 + STOPPED_TRANSIT_MAX_S + year_s, abs=1e-3)


@pytest.mark.parametrize(
    ("pace", "steps", "then"), [(1, 1, 2), (1, -1, 1), (7, -1, 5), (7, 2, 20), (100, 1, 100), (7, 0, 7)]
)
def test_step_pace_moves_along_the_steps_within_their_bounds(pace, steps, then):
    assert step_pace(pace, steps) == then


@pytest.mark.parametrize("pace", [0.5, 0, -1, 101, math.nan, math.inf])
def test_shell_host_and_node_each_refuse_a_pace_out_of_bounds(pace):
    with pytest.raises(ValueError, match="invalid pace"):
        parse_pace(str(pace))
    with pytest.raises(InvalidFault):
        FaultTable(()).with_pace(pace, 0)
    with pytest.raises(ValueError, match="invalid pace"):
        Stretch(pace, pace)


def test_slow_motion_is_a_single_fault_that_does_not_survive_a_restart():
    table = FaultTable(("n1",)).with_pace(5, 0).add_power_fault(FaultKind.KILL, "n1", 0).with_pace(20, 0, 600)
    assert [fault.text for fault in table.faults] == ["kill n1", "pace 20"]
    assert table.heal(["n1"]).pace == table.expire(599).pace == 20
    assert table.undo().pace == table.heal().pace == table.expire(600).pace == table.without_power_faults().pace == 1


@pytest.mark.parametrize(("first", "then", "real_s"), [(1, 16, 34), (16, 1, 5.875), (1, 0.5, 4)])
async def test_a_wait_follows_the_pace_and_is_never_shorter_than_real_time(autojump_clock, first, then, real_s):
    clock = StretchedClock()
    clock.set(first)
    with clock.move_on_after(4):
        await trio.sleep(2)
        clock.set(then)
        await trio.sleep_forever()
    assert (trio.current_time(), clock.now()) == (real_s, 4)


async def test_the_pace_changes_in_steps_even_if_a_node_is_silent(autojump_clock, nursery):
    told = []

    async def tell():
        told.append((pacing.stretch, round(trio.current_time(), 1)))
        await trio.sleep_forever()

    pacing = Pacing(tell)
    nursery.start_soon(pacing.run)
    pacing.set_target(20)
    await pacing.wait_for_target_pace()
    pacing.set_target(1)
    await pacing.wait_for_target_pace()
    assert told == [(Stretch(20, 1), 0), (Stretch(20, 20), 0.4), (Stretch(20, 1), 0.8), (Stretch(), 1.2)]


@pytest.mark.parametrize(("age_ms", "real_s"), [(0, 0), (10, 1), (320, 2.3), (1520, 5.3)])
async def test_a_duration_in_a_reason_accounts_for_each_pace_that_applied(autojump_clock, monkeypatch, age_ms, real_s):
    monkeypatch.setattr(refusals, "NODE_CLOCK", clock := StretchedClock())
    for pace, seconds in ((10, 2), (1, 1), (100, 2)):
        clock.set(pace)
        await trio.sleep(seconds)
    data = refusals.with_reason(Reason(), Why("living-leader", voter="n1", leader="n2", age_ms=age_ms)).as_dict()
    assert age_ms / 1000 * data["pace"] == pytest.approx(real_s, abs=0.01)
