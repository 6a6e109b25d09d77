"""After each step on the virtual cluster, the cards show the tasks that really run: live, rewound and replayed."""

import re
import time

import pytest
import trio

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.facts import Placement
from swarmtui.console.history.recorder import Recorder
from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.fold import Model
from swarmtui.console.model.task_moves import MOVE_SHOWN_S
from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.panes.nodes.node_strip import NodeStrip
from swarmtui.console.view import View
from tests.console.support.cards import card_rows
from tests.console.support.recordings import loaded_replay
from tests.console.support.screen_helpers import text_of
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

WIDTH = 160
STEP_S = 2.0
CARD_TOP = re.compile(r"[╭┏╔][─━═╌] (n\d) .*?[╮┓╗]")
WEB = "service create --name web --replicas 4 --env V=1 --restart-delay 0s --update-monitor 1s -- sleep infinity"


def screen_of(model: Model, now: float) -> str:
    view = View(model.snapshot(now), model.log, (), model.output, now)
    strip = NodeStrip()
    strip.place(Placement(screen_height=48))
    return "\n".join(text_of([*StatusLine().draw(view, WIDTH, 1), *strip.draw(view, WIDTH, 20)]))


def cards_on(screen: str) -> dict[str, str]:
    lines = screen.splitlines()
    top = next(y for y, line in enumerate(lines) if CARD_TOP.search(line))
    return {
        card[1]: " ".join(
            word for line in lines[top + 3 : -2] for word in line[card.start() + 1 : card.end() - 1].split()
        )
        for card in CARD_TOP.finditer(lines[top])
    }


def really_running(world: World, version: str = "") -> list[tuple[str, str]]:
    running = []
    for task in world.running():
        name = "agent" if task.service == "agent" else f"{task.service}.{task.environment['SWARMTUI_SLOT']}"
        if not task.is_frozen and version in ("", task.environment.get("V")):
            running.append((task.node, name))
    return sorted(running)


def drawn(screen: str, pattern: str) -> list[tuple[str, str]]:
    return sorted((node, name) for node, card in cards_on(screen).items() for name in re.findall(pattern, card))


class Steps:
    """Runs commands, checks the cards after each, and keeps the screens to compare the past with."""

    def __init__(self, console: VirtualConsole) -> None:
        self.console = console
        self.screens: dict[float, str] = {}

    async def run(self, command: str, seconds: float = STEP_S) -> str:
        await self.console.world.must(command)
        await trio.sleep(seconds)
        screen = self.screens[time.time()] = screen_of(self.console.model, time.time())
        assert drawn(screen, r"[●◎] (\S+)") == really_running(self.console.world), screen
        return screen

    def check_rewind_and_replay(self, steps: int) -> None:
        """Compare the first steps only, because rebuilding a moment takes longer the later it is."""
        screens = dict(list(self.screens.items())[:steps])
        manifest = self.console.model.manifest
        path = self.console.world.root / "steps.rec"
        rewind = Timeline(manifest)
        recorder = Recorder(Model(manifest))
        recorder.start(path, self.console.observed[0][0])
        for now, observation in self.console.observed:
            if now > max(screens):
                break
            rewind.add(observation, now)
            recorder.add(observation, now)
        rewind.flush()
        recorder.stop()
        for timeline in (rewind, loaded_replay(RecordingReader(path)).timeline):
            for now, live in screens.items():
                past = screen_of(timeline.state_at(timeline.to_moment(now))[0], now)
                assert cards_on(past) == cards_on(live)
                assert past.splitlines()[1:3] == live.splitlines()[1:3]  # the waiting tasks and the arrow


@simulated
async def test_the_cards_follow_drains_kills_and_scaling(world: World):
    await world.must("up -d --managers 3 --workers 1")
    await world.lead("n1")
    await world.must(WEB)
    await world.must("service create --name agent --mode global -- sleep infinity")
    async with watching(world) as console:
        steps = Steps(console)
        for verb, source in (("drain", "n4"), ("kill", "n1")):
            names = [name for node, name in really_running(world, "1") if node == source]
            screen = await steps.run(f"{verb} {source}")
            assert names
            for name in names:
                (target,) = (node for node, other in really_running(world) if other == name)
                assert re.search(rf"{name} (lost, )?to {target}", cards_on(screen)[source])
                assert f"{name} from {source}" in cards_on(screen)[target]
                assert name in screen.splitlines()[2]
                assert re.search(rf"{target} [━─]+▼", screen)
        assert not re.search("from|▼", await steps.run("start n1", MOVE_SHOWN_S))
        await steps.run("activate n4")
        assert "▼" in await steps.run("service rebalance web")
        await steps.run("service scale web=2", MOVE_SHOWN_S)
        assert "from" not in await steps.run("service scale web=6")
        await steps.run("kill web.1")
        assert re.search("‖ web.2 +paused", await steps.run("pause web.2"))
        await steps.run("resume web.2")
        screen = await steps.run("service create -d --name db --constraint node.labels.disk==ssd -- sleep infinity")
        assert re.search(r"waiting +db.1 no node fits: 4 nodes do not satisfy node.labels.disk==ssd", screen)
        assert "waiting" not in await steps.run("node update --label-add disk=ssd n2")
        await steps.run("stop web")
        await steps.run("service rm agent")
    steps.check_rewind_and_replay(2)


@simulated
async def test_a_narrow_card_with_one_row_names_the_task_that_has_moved_or_is_updated(world: World):
    await world.must("up -d --managers 3 --workers 1")
    await world.must("service create --name api --replicas 6 --constraint node.role==manager -- sleep infinity")
    await world.must("service create --name web --env V=1 --update-monitor 1m -- sleep infinity")
    async with watching(world) as console:

        async def rows_after(command: str, version: str) -> list[str]:
            await world.must(command)
            await trio.sleep(MOVE_SHOWN_S - STEP_S)
            ((node, _),) = really_running(world, version)
            return card_rows(console.model.snapshot(time.time()), node, width=11, height=1)

        assert await rows_after("drain n4", "1") == ["● web.1 ←n4"]
        assert await rows_after("service update -d --env-add V=2 web", "2") == ["● web.1 new"]


@simulated
async def test_an_update_its_rollback_and_its_pause_can_be_watched(world: World):
    async def fails_in_version_3(task) -> int:
        if task.environment["V"] != "3":
            await trio.sleep_forever()
        return 7

    def check_versions(screen: str) -> None:
        assert drawn(screen, r"◎ (\S+) old") == really_running(world, "1")
        assert drawn(screen, r"● (\S+) new") == really_running(world, "2")

    world.programs["sleep"] = fails_in_version_3
    await world.must("up -d --managers 1 --workers 2")
    await world.must(WEB.replace("--restart-delay 0s", "--restart-delay 60s --rollback-delay 5s"))
    async with watching(world) as console:
        steps = Steps(console)
        screen = await steps.run("service update -d --env-add V=2 --update-parallelism 3 --update-delay 60s web")
        check_versions(screen)
        assert "web UPDATING 3/4" in screen
        assert console.snapshot.service("web").text == "updating 3/4"

        screen = await steps.run("service rollback -d web")
        check_versions(screen)
        assert "web ROLLING BACK 2/4" in screen
        assert console.snapshot.service("web").text == "rolling back 2/4"
        await console.until("the end of the rollback", lambda snapshot: not snapshot.service("web").update)
        assert not re.search("old|new", await steps.run("status"))

        screen = await steps.run("service update -d --env-add V=3 web")
        assert re.search(r"web UPDATE PAUSED +at 0/4 · ", screen)
        assert re.search(r"↻ web.\d +new, exit 7", screen)
        assert re.fullmatch(r"update paused at 0/4: web.\d: exit.* 7", console.snapshot.service("web").text)

        other = "another-service-whose-name-is-too-long-to-fit-into-the-header"
        await world.must(f"service create --name {other} -e V=1 --replicas 2 --update-delay 60s -- sleep infinity")
        await world.must(f"service update -d --env-add V=2 {other}")
        await console.until("the second update", lambda snapshot: snapshot.service(other).update)
        screen = screen_of(console.model, time.time())
        assert re.search(r"web UPDATE PAUSED +at 0/4 .*n1 leads .* 1 of 1 ", screen)
    steps.check_rewind_and_replay(4)


@simulated
async def test_the_late_vote_of_a_paused_leader_is_not_counted(world: World):
    await world.must("up -d --managers 3")
    async with watching(world) as console:
        has_voted_late = False
        while not has_voted_late:  # it refuses instead if it notices its pause before it reads the request
            await trio.sleep(STEP_S)  # so that the logs are equal
            leader = world.leader
            earlier_count = len(world.events)
            for command in (f"pause {leader}", f"resume {leader}"):
                screen = await Steps(console).run(command, 4)
                assert "won 2 of 3 votes" in screen
            texts = [event.text for event in world.events[earlier_count:] if event.node == leader]
            has_voted_late = any(text.startswith("vote granted") for text in texts)
    explanation = " ".join((await world.must(f"explain {re.search('term [0-9]+', screen)[0]}")).split())
    assert "2 of 3 votes" in explanation
    assert "its vote was late" in explanation


@simulated
async def test_an_update_says_why_its_new_task_is_not_ready(world: World):
    async def fails(task) -> int:
        return 1

    world.programs["check.sh"] = fails
    await world.must("up -d --managers 1")
    await world.must(WEB)
    async with watching(world) as console:
        await world.must("service update -d --health-cmd 'sh check.sh' --health-start-period 5m web")
        reason = "updating 0/4: failing health check: "
        await console.until("the reason", lambda snapshot: snapshot.service("web").state_text.startswith(reason))
