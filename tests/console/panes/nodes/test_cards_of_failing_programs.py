"""While programs fail, no card shows a dead process as running, and a crash loop looks the same in every frame."""

import itertools
import re
import time

import pytest
import trio

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.nodes.node_tasks import CRASHING, OLD_GLYPH, RUNNING, NodeTasks
from tests.console.support.cards import task_line
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.programs.cases import Case, pairwise_cover
from tests.system.virtual.programs.scenario import Scenario
from tests.system.virtual.world import World, simulate, simulated

FRAME_S = 0.13
REPORT_S = 0.1  # how long the news of an exit may take
WEB = "service create --name web --replicas 3 --env V=1 --restart-delay 0s --update-monitor 2s -- sleep infinity"
COVER = list(pairwise_cover())
CASES_IN_CI = 3


def drawn_as_running(snapshot: ClusterSnapshot) -> set[str]:
    tasks = NodeTasks(snapshot)
    return {box.id for node in snapshot.nodes for box in tasks.boxes(node) if box.glyph in (RUNNING.glyph, OLD_GLYPH)}


def rewound(console: VirtualConsole, now: float) -> ClusterSnapshot:
    timeline = Timeline(console.model.manifest)
    for seen_at, observation in itertools.takewhile(lambda seen: seen[0] <= now, console.observed):
        timeline.add(observation, seen_at)
    timeline.flush()
    model, *_ = timeline.state_at(timeline.to_moment(now))
    return model.snapshot(now)


async def check_every_frame(console: VirtualConsole) -> None:
    while True:
        await trio.sleep(FRAME_S)
        since = trio.current_time() - REPORT_S
        dead = {task.environment["TASK"] for task in console.world.tasks if (task.ended_at or since) < since}
        assert not drawn_as_running(console.snapshot) & dead


@pytest.mark.parametrize(
    "case",
    [
        pytest.param(case, marks=pytest.mark.slow if number < CASES_IN_CI else pytest.mark.soak, id=str(case.seed))
        for number, case in enumerate(COVER)
    ],
)
def test_no_card_shows_a_dead_process_as_running(case: Case):
    async def play(world: World) -> None:
        scenario = Scenario(world, case)
        await world.must("up -d")
        async with watching(world) as console, trio.open_nursery() as nursery:
            nursery.start_soon(check_every_frame, console)
            await scenario.play()
            nursery.cancel_scope.cancel()

    simulate(play, case.seed)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["replicated", "global"])
@simulated
async def test_a_task_that_ends_without_a_quorum_waits_for_a_leader(world: World, mode: str):
    await world.must("up -d --managers 3")
    await world.must(WEB.replace("--replicas 3", "--mode global") if mode == "global" else WEB)
    async with watching(world) as console:
        await world.must("kill -y n1 n2")
        await trio.sleep(2)
        (task,) = (task for task in console.snapshot.tasks if task.is_running)
        await world.must(f"kill -y {task.name}")
        await trio.sleep(2)
        now = time.time()
        for snapshot in (console.snapshot, rewound(console, now)):
            assert re.fullmatch(r"✗ web\S* killed", task_line(snapshot, "n3"))
            service = snapshot.service("web")
            assert (service.running, service.wanted) == (0, 3)
            assert service.text == f"{task.name} waits for a leader"
        await world.must("heal")
        await console.until("the replacements", lambda snapshot: len(drawn_as_running(snapshot)) == 3)
        assert "✗" not in task_line(console.snapshot, "n3")


@pytest.mark.slow
@pytest.mark.parametrize("order", ["stop-first", "start-first"])
@pytest.mark.parametrize("runs_s", [0.05, 1.5])
@simulated
async def test_a_crash_loop_is_drawn_without_flicker(world: World, order: str, runs_s: float):
    async def fails_in_version_2(task) -> int:
        await trio.sleep(runs_s if task.environment["V"] == "2" else float("inf"))
        return 7

    world.programs["sleep"] = fails_in_version_2
    await world.must("up -d --managers 1 --workers 2")
    await world.must(WEB.replace("--replicas 3", f"--replicas 1 --update-order {order}"))
    async with watching(world) as console:
        await world.must_fail("service update --env-add V=2 web")
        counts = []
        for _ in range(60):
            await trio.sleep(FRAME_S)
            snapshot = console.snapshot
            tasks = NodeTasks(snapshot)
            assert not tasks.arrivals
            assert snapshot.service("web").update.summary == "update paused at 0/1"
            new = [box for node in snapshot.nodes for box in tasks.boxes(node) if "new" in box.tags]
            assert all((box.glyph, box.ink) == (CRASHING.glyph, "bad-fill") for box in new)
            counts += [int(box.tags[1].removeprefix("exit 7").lstrip(" ×") or 1) for box in new]
        assert len(counts) >= 55  # a retry is on no card for the moment in which it has no node
        assert counts == sorted(counts)
        assert counts[-1] == sum(task.process.status == 7 for task in world.tasks if not task.process.is_alive)
