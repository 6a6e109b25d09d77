"""H leaves the pace alone, and T makes a manager's election timer expire."""

import attrs
import pytest

from swarmtui.console.keys.commands import Invocation, KeyTarget, NotApplicable, invocation_for
from swarmtui.console.keys.table import KEY_BY_ID, unavailable_actions
from swarmtui.console.model.capabilities import DOCKER_SWARM
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.wire.host_calls import FaultReport
from tests.console.support.driver import press, settle
from tests.console.support.scenes import run_for
from tests.console.support.screen_helpers import click

pytestmark = pytest.mark.slow

WAITS_TO_STEP_DOWN = "n2 has no election timer yet: it leads until it has missed its majority for a whole timeout"


def slow_down(cluster, *, stops_timers: bool = False) -> None:
    text, pace = ("pace stop", 100) if stops_timers else ("pace 10", 10)
    cluster.faults.append(FaultReport(99, "pace", text, cluster.now, None, (), pace, stops_timers=stops_timers))
    cluster.emit_host_report()


def notifications(app) -> list[str]:
    return [note.message for note in app._notifications]


async def key_bar(app, pilot) -> str:
    return " ".join((await press(app, pilot)).splitlines()[-1].split())


@pytest.mark.parametrize(
    ("stops_timers", "said", "remedies"),
    [(False, [], "H heal all K"), (True, ["the timers are stopped: + starts them"], "H heal all + start timers")],
)
def test_heal_key_ends_the_other_faults_and_keeps_the_pace(ui, stops_timers, said, remedies):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n5")
        slow_down(cluster, stops_timers=stops_timers)
        assert (await key_bar(app, pilot)).startswith(remedies)
        await pilot.press("H")
        await settle(app, pilot)
        assert cluster.ran == [("heal", "--keep-pace")]
        assert notifications(app) == said

    ui(scene)


@pytest.mark.parametrize(
    ("stops_timers", "said", "remedy", "next_pace"),
    [
        (False, "slow motion stays on: press + until it ends", "+ faster", "5"),
        (True, "the timers are stopped: + starts them", "+ start timers", "1"),
    ],
)
def test_with_only_slow_motion_the_console_names_the_key_that_ends_it(ui, stops_timers, said, remedy, next_pace):
    async def scene(app, cluster, pilot):
        slow_down(cluster, stops_timers=stops_timers)
        assert (await key_bar(app, pilot)).startswith(f"{remedy} K kill")
        await click(app, pilot, remedy.split()[-1])
        await settle(app, pilot)
        await pilot.press("H")
        await settle(app, pilot)
        assert notifications(app) == [said]
        await pilot.press("u")
        await settle(app, pilot)
        assert cluster.ran == [("pace", next_pace), ("undo",)]

    ui(scene)


@pytest.mark.parametrize(
    ("read_only", "ran", "said"),
    [
        (False, [("timeout", "n2")], []),
        (True, [], ["read-only: timeout changes the cluster; open the console without --read-only"]),
    ],
)
def test_timeout_key_runs_on_the_selected_follower_unless_read_only(ui, read_only, ran, said):
    async def scene(app, cluster, pilot):
        await pilot.press("right", "T")
        await settle(app, pilot)
        assert (cluster.ran, notifications(app)) == (ran, said)

    ui(scene, watch=read_only)


@pytest.mark.parametrize(
    ("condition", "outcome"),
    [
        (NodeCondition.CANDIDATE, Invocation(("timeout", "n2"))),
        (NodeCondition.PRE_CANDIDATE, Invocation(("timeout", "n2"))),
        (NodeCondition.LEADER, NotApplicable("n2 is a leader, so it has no election timer: select a follower")),
        (NodeCondition.DOUBTED, NotApplicable(WAITS_TO_STEP_DOWN)),
        (NodeCondition.WORKER, NotApplicable("n2 is a worker, so it has no election timer: select a follower")),
        (NodeCondition.LEARNER, NotApplicable("n2 is a learner, so it has no election timer: select a follower")),
        (NodeCondition.KILLED, NotApplicable("n2 is not running, so it has no election timer: R starts it")),
        (NodeCondition.PAUSED, NotApplicable("n2 is paused, so its election timer cannot expire: P resumes it")),
    ],
)
def test_timeout_key_says_why_a_node_has_no_election_timer(observed, condition, outcome):
    snapshot = observed.snapshot()
    snapshot = attrs.evolve(snapshot, nodes=tuple(attrs.evolve(node, condition=condition) for node in snapshot.nodes))
    assert invocation_for("timeout", KeyTarget("node", "n2"), snapshot) == outcome


def test_timeout_key_needs_a_node_of_a_local_cluster(observed):
    outcome = invocation_for("timeout", KeyTarget("service", "web"), observed.snapshot())
    assert outcome == NotApplicable("only a manager has an election timer: select a follower")
    assert KEY_BY_ID["node.timeout"].action in unavailable_actions(DOCKER_SWARM)


def test_stopped_timers_start_again_at_the_pace_that_the_keys_had_chosen(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("minus")
        await settle(app, pilot)
        slow_down(cluster, stops_timers=True)
        await run_for(app, cluster, 3)
        await pilot.press("plus")
        await settle(app, pilot)
        assert cluster.ran == [("pace", "2"), ("pace", "2")]

    ui(scene)
