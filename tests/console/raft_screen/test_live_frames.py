"""On a busy virtual cluster whose reports come late, each live frame shows what the managers really were."""

import random
import re
from collections import defaultdict
from contextlib import suppress

import attrs
import pytest
import trio

from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.client.errors import ClientError
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import Observation, StepsSeen
from swarmtui.console.raft_screen.of_view import picture_of
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.console.raft_screen.picture_rows import past_rows
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.node.reporting import step_recorder
from swarmtui.steps.step import Role
from swarmtui.wire.host_calls import Power
from tests.console.support.random_commands import halting_commands, random_commands
from tests.console.support.step_truth import Wiretap, state_of_step
from tests.console.support.story_console import FILE, StoryConsole
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulate, simulated

TURNS = 5
FRAMES_PER_TURN = 12
FRAME_S = 0.3
LATE_FRAMES_MAX = 3
QUEUE_STEPS = 60


class LateConsole(VirtualConsole):
    """Holds each manager's steps back until they are released."""

    def __init__(self, world: World) -> None:
        super().__init__(world)
        self.held: defaultdict[str, list[StepsSeen]] = defaultdict(list)

    def take(self, observation: Observation) -> None:
        if isinstance(observation, StepsSeen) and observation.batch.steps:
            self.held[observation.batch.steps[0].node].append(observation)
        else:
            super().take(observation)

    def release(self, names) -> None:
        for name in list(names):
            for observation in self.held.pop(name, ()):
                super().take(observation)


async def start(world: World, managers: int = 3) -> None:
    world.write("cluster.toml", FILE.format(managers=managers, replicas=2, hurry="false"))
    await world.must("up -d")
    await world.lead("n1")


async def write_forever(cluster: Cluster) -> None:
    for number in range(100_000):
        with suppress(ClientError), trio.move_on_after(2):
            await cluster.kv.put("count", str(number).encode())
        await trio.sleep(0.25)


def check_states(picture: RaftPicture, tap: Wiretap) -> None:
    for manager in picture.managers:
        if manager.state is not None:
            cores = (core for core in tap.states if tap.names.get(core.node_id) == manager.name)
            assert any(state_of_step(manager.state) in tap.states[core] for core in cores), manager
    for leader in picture.managers:
        if leader.state is None or leader.state.role != Role.LEADER or leader.is_in_gap:
            continue
        for state in picture.states.values():
            if state.term_at(state.last) == leader.state.term:
                assert state.last <= leader.state.last
            if state.term_at(state.commit) == leader.state.term:
                assert state.commit <= leader.state.commit


async def check_powers(picture: RaftPicture, cluster: Cluster) -> None:
    powers = {node.name: node.power for node in (await cluster.host.report()).nodes}
    for manager in picture.managers:
        assert (manager.condition is NodeCondition.KILLED) == (powers[manager.name] is Power.KILLED), manager
        assert (manager.condition is NodeCondition.PAUSED) == (powers[manager.name] is Power.PAUSED), manager


def check_rows(picture: RaftPicture) -> None:
    """Rows that were extended frame by frame, with late steps, equal those that are made at once."""

    def summary(rows) -> list:
        return [(row.text, row.parties, row.positions) for row in rows]

    assert summary(past_rows(picture)) == summary(past_rows(attrs.evolve(picture, kept_rows=KeptRows())))


def check_seed(seed: int, commands) -> int:
    dice = random.Random(seed)
    managers = dice.choice((3, 5))

    async def turn(world: World) -> None:
        for line in commands(world, managers, dice):
            await world.run(line)

    async def watch(world: World, cluster: Cluster, late: LateConsole) -> int:
        console = StoryConsole(late)
        await late.link.follow_key_in_trio("colour")
        waiting_frames = 0
        for _ in range(TURNS):
            await turn(world)
            for frame in range(FRAMES_PER_TURN):
                await trio.sleep(FRAME_S)
                late.release([name for name in late.held if frame % LATE_FRAMES_MAX == 0 or dice.random() < 0.5])
                view = console.view
                picture = picture_of(view, "")
                check_states(picture, tap)
                waiting_frames += picture.position < view.steps.last_position
            await check_powers(picture, cluster)
            check_rows(picture)
            assert not re.search(r"won \d", console.screen(None, 120, 38))
        return waiting_frames

    async def scenario(world: World) -> int:
        await start(world, managers)
        async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
            nursery.start_soon(write_forever, cluster)
            for _ in range(dice.randrange(4)):
                await turn(world)
                await trio.sleep(dice.choice((0.1, 4)))
            late = LateConsole(world)
            async with watching(world, late):
                waiting_frames = await watch(world, cluster, late)
            nursery.cancel_scope.cancel()
        return waiting_frames

    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(step_recorder, "STEPS_KEPT", QUEUE_STEPS)
        tap = Wiretap(monkeypatch)
        return simulate(scenario, seed)


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "commands"), [(1, random_commands), (2, halting_commands)])
def test_every_frame_is_true_and_some_wait_for_a_late_report(seed, commands):
    assert check_seed(seed, commands)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(30))
@pytest.mark.parametrize("commands", [random_commands, halting_commands])
def test_the_frames_of_many_runs_are_true(commands, seed):
    check_seed(seed, commands)


@pytest.mark.slow
@simulated
async def test_an_entry_waits_for_a_late_leader_until_that_is_marked(world: World):
    await start(world)
    late = LateConsole(world)
    async with watching(world, late):
        console = StoryConsole(late)
        await trio.sleep(1)
        late.release(late.held)
        await world.must("kv put colour red")
        await trio.sleep(0.5)
        late.release(["n2", "n3"])
        assert {state.last for state in picture_of(console.view, "").states.values()} == {world.store.index - 1}
        await trio.sleep(3)
        assert re.search(r"n1 LEADER [^│]* \? +last reported", console.screen())
        late.release(["n1"])
        assert "last reported" not in console.screen()


@pytest.mark.slow
def test_a_console_that_opens_later_knows_who_runs_and_what_the_colour_is(monkeypatch):
    monkeypatch.setattr(step_recorder, "STEPS_KEPT", QUEUE_STEPS)

    async def scenario(world: World) -> None:
        await start(world)
        for line in ("kv put colour red", "kill n3", "heal", *(f"kv put count {number}" for number in range(20))):
            await world.must(line)
            await trio.sleep(0.3)
        async with watching(world) as watcher:
            await trio.sleep(1)
            console = StoryConsole(watcher)
            for position in (None, console.view.step_position):
                assert "n3 follower" in console.screen(position)
            assert len(re.findall(r"\[\d red\]", console.screen())) == 3
            assert "n3 is started again." in console.screen()

    simulate(scenario)


@pytest.mark.slow
@simulated
async def test_a_demoted_manager_keeps_its_row_while_it_is_selected(world: World):
    await start(world)
    async with watching(world) as watcher:
        await world.must("node demote --yes n3")
        await trio.sleep(3)
        view = StoryConsole(watcher).view
        assert picture_of(view, "n1").names == ["n1", "n2"]
        assert picture_of(view, "n3").managers[-1].condition is NodeCondition.WORKER
