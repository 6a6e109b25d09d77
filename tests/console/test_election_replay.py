"""One key plays the last election again, step by step, while the cluster keeps running."""

import attrs
import pytest

from swarmtui.console.election_player import STEP_S
from swarmtui.console.model.election_steps import STEPS_MAX, election_steps
from swarmtui.objects.events import Event
from swarmtui.raft.effects import Role
from swarmtui.raft.reasons import Why
from tests.console.driver import press
from tests.console.scenes import run_for
from tests.explain.test_raft import became, narrated

CLOSED = Why("dial-refused", leader="n1", left_ms=400)
LIVING = Why("living-leader", voter="n3", leader="n1", age_ms=80, min_ms=500)


def in_order(*events: Event) -> list[Event]:
    return [attrs.evolve(event, time=100.0 + position) for position, event in enumerate(events)]


def test_an_election_is_told_in_a_few_steps():
    events = in_order(
        became("n1", Role.LEADER, term=6),
        narrated("n4", "vote granted", term=6, to="n1"),  # too late for the election before
        became("n2", Role.PRE_CANDIDATE, CLOSED, term=6),
        Event(0, "you", 0, "fault", "kill n1"),  # reported after its effect
        narrated("n3", "pre-vote refused", LIVING, 6, to="n2"),
        narrated("n3", "pre-vote granted", term=6, to="n2"),
        became("n3", Role.FOLLOWER, CLOSED, term=6),
        narrated("n2", "pre-vote asked again", CLOSED, 6),
        became("n4", Role.FOLLOWER, CLOSED, term=6),
        narrated("n4", "pre-vote granted", term=6, to="n2"),
        became("n2", Role.CANDIDATE, CLOSED),
        narrated("n4", "vote granted", to="n2"),
        narrated("n3", "vote granted", to="n2"),
        became("n2", Role.LEADER, CLOSED, votes=["n2", "n4", "n3"]),
        narrated("n5", "vote granted", to="n2"),
        Event(0, "n2", 0, "raft", "", 7, data={"milestone": "leading"}),
    )
    steps = election_steps(reversed(events))
    assert [step.text for step in steps] == [
        "n1 leads term 6",
        "kill n1",
        "n2 asked who would vote for it: it found the leader's port closed",
        "n3 and n4 noticed that the leader's port is closed",
        "n3 and n4 would vote for n2",
        "n2 started term 7, voted for itself and asked for votes",
        "n3 and n4 voted for n2",
        "n2 won term 7 with the votes of n2, n3 and n4",
        "n2 committed the first entry of term 7: writes work",
    ]
    assert [step.time for step in steps] == sorted(step.time for step in steps)
    assert election_steps(events[1:13]) == []


def test_a_long_election_keeps_its_first_step_and_its_end():
    tries = (became("n2", Role.CANDIDATE, term=term) for term in range(1, 21))
    steps = election_steps(in_order(*tries, became("n2", Role.LEADER, term=20)))
    assert len(steps) == STEPS_MAX
    assert (steps[0].text[:17], steps[-1].text) == ("n2 started term 1", "n2 won term 20")


@pytest.mark.parametrize("keys", [(), ("v",), ("5", "f")], ids=["Raft layout", "services layout", "full screen"])
def test_the_key_is_offered_after_a_kill_and_plays_the_election_on_the_cards(ui, keys):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 7)
        assert "i replay" not in await press(app, pilot)
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        assert "i replay" in await press(app, pilot, *keys)
        screens = [await press(app, pilot, "i")]
        while app.state.held_view is not None:
            cluster.step(STEP_S + 0.01, writes=1)
            screens.append(await press(app, pilot))
        assert "step 1 of" in screens[0]
        won = next(screen for screen in screens if "n3 won term" in screen)
        assert "▸ n3" in won
        assert "━ ▸ n3 ━" in screens[-2]
        assert "committed the first entry" in screens[-2]
        assert "PAST" not in screens[-1]
        assert not cluster.ran

    ui(scene)


def test_any_other_move_of_the_view_ends_the_replay(ui):
    async def scene(app, cluster, pilot):
        await run_for(app, cluster, 7)
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        assert "slow motion" not in await press(app, pilot, "i", "space")
        await press(app, pilot, "i", "right_square_bracket")
        moment = app.state.held_view.moment
        await run_for(app, cluster, 20)
        assert app.state.held_view.moment == moment

    ui(scene)
