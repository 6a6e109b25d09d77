"""The chips show what each manager's store has, on the virtual cluster."""

import gzip
import shlex
import time

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.client.recording_file import RecordingReader
from swarmtui.commands.framework.request_log import RequestLog, latest_for_a_key
from swarmtui.console.actions.used_key import key_used_by
from swarmtui.console.history.recorder import Recorder
from swarmtui.console.live.value_follower import FIRST_READ_WAIT_S
from swarmtui.console.model.key_values import ValueSeen
from swarmtui.console.panes.nodes.node_chips import node_chips
from swarmtui.interpreter.captured_run import run_captured
from tests.console.support.recordings import loaded_replay
from tests.console.support.virtual_console import VirtualConsole, watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


def chips(snapshot) -> str:
    return " ".join(f"{name}={chip.text}" for name, chip in sorted(node_chips(snapshot, 60).items()))


async def until_shown(console: VirtualConsole, expected: str) -> None:
    await console.until(expected, lambda snapshot: chips(snapshot) == expected)


async def start(world: World) -> None:
    world.write("cluster.toml", "[cluster]\nmanagers = 3\nworkers = 1\n")
    await world.must("up -d")
    await world.lead("n1")


def read_count(console: VirtualConsole) -> int:
    return sum(isinstance(observation, ValueSeen) for _, observation in console.observed)


@simulated
async def test_a_partition_shows_two_values_and_its_healing_one(world: World):
    await start(world)
    async with watching(world) as console:
        await console.link.follow_key_in_trio("colour")
        assert chips(console.snapshot) == "n1=unset n2=unset n3=unset"
        await world.must("kv put colour blue")
        await until_shown(console, "n1=blue n2=blue n3=blue")
        await world.must("partition n1")
        await world.must("offer n1 colour black")
        await world.must("kv put colour red")
        await until_shown(console, "n1=blue n2=red n3=red")
        await world.must("heal")
        await until_shown(console, "n1=red n2=red n3=red")
        await world.must("kv delete colour")
        await until_shown(console, "n1=unset n2=unset n3=unset")


@pytest.mark.parametrize("fault", ["kill", "pause"])
@simulated
async def test_a_manager_that_does_not_answer_shows_its_last_value_or_none(world: World, fault):
    await start(world)
    await world.must("kv put colour blue")
    async with watching(world) as console:
        await console.link.follow_key_in_trio("colour")
        await until_shown(console, "n1=blue n2=blue n3=blue")
        await world.must(f"{fault} n3")
        await world.must("kv put colour red")
        await until_shown(console, "n1=red n2=red n3=blue?")
        began = trio.current_time()
        await console.link.follow_key_in_trio("other")
        assert trio.current_time() - began <= FIRST_READ_WAIT_S + 0.01
        assert chips(console.snapshot) == "n1=unset n2=unset"
        await console.link.follow_key_in_trio("colour")
        assert chips(console.snapshot) == "n1=red n2=red n3=blue?"
        await trio.sleep(5)  # until its read has timed out
        await world.must("heal")
        await until_shown(console, "n1=red n2=red n3=red")


@simulated
async def test_only_managers_have_a_chip_as_roles_change(world: World):
    await start(world)
    await world.must("kv put colour blue")
    async with watching(world) as console:
        await console.link.follow_key_in_trio("colour")
        for _ in range(2):
            await world.must("node promote n4")
            await until_shown(console, "n1=blue n2=blue n3=blue n4=blue")
            await world.must("node demote n4")
            await until_shown(console, "n1=blue n2=blue n3=blue")


@simulated
async def test_nothing_is_read_before_a_key_is_used_or_while_nothing_is_applied(world: World):
    await start(world)
    async with watching(world) as console:
        await world.must("kv put colour blue")
        await trio.sleep(3)
        assert (read_count(console), console.snapshot.key_values) == (0, None)
        await console.link.follow_key_in_trio("colour")
        await trio.sleep(3)
        settled_count = read_count(console)
        await trio.sleep(10)
        assert read_count(console) == settled_count


@simulated
async def test_a_recording_has_the_chips_but_no_more_of_a_value_than_its_log(world: World):
    await start(world)
    await world.must(f"kv put token {'x' * 40}hunter2")
    path = world.project / "a.rec"
    async with watching(world) as console:
        await console.link.follow_key_in_trio("token")
        await world.must("kill n3")
        await trio.sleep(3)
        recorder = Recorder(console.model)
        for moment, observation in console.observed:
            recorder.add(observation, moment)
        recorder.start(path, time.time())
        recorder.stop()
        live = chips(console.snapshot)
    assert live.count("(47 bytes)") == 3
    assert chips(loaded_replay(RecordingReader(path)).hold().snapshot) == live
    assert b"hunter2" not in gzip.decompress(path.read_bytes())


@simulated
async def test_the_key_of_a_command_line_is_the_one_that_the_command_requests(world: World):
    await start(world)
    lines = [
        "kv put a 1", "kv get --stale b", "kv cas c 0 1", "kv write --if a=1 --delete c d 1 e 2", "kv write --delete a",
        "kv delete d e", "offer n1 f 1", "ask n2 g", "fill 1", "kv ls", "kv put --help", "kv put h", "kv write i",
        "kv write '' 1", "status",
    ]  # fmt: skip
    async with connect_to(world.cluster_directory) as cluster:
        for words in map(shlex.split, lines):
            log = RequestLog()
            await run_captured(cluster, words, request_log=log)
            request = latest_for_a_key(log.requests)
            assert key_used_by(words) == (request.key if request else ""), words
