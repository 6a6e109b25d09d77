"""The virtual cluster repeats itself, behaves like real processes, reports failures, and leaves nothing behind."""

import os
import socket
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.platforms import ports
from tests.system.virtual.network import FIRST_FREE_PORT
from tests.system.virtual.world import simulate

pytestmark = pytest.mark.slow


def trace_of_case(seed: int, hash_seed: str) -> str:
    command = [
        sys.executable,
        "-m",
        "tests.system.virtual",
        "--managers",
        "3",
        "--seed",
        str(seed),
        "kill L",
        "cut F1 W1",
    ]
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
    return subprocess.check_output(command, env=environment, cwd=Path(__file__).parents[3], text=True)


async def elect(world):
    world.write("cluster.toml", "[cluster]\nmanagers = 3\n")
    await world.must("up -d")
    return world.trace()


@pytest.mark.release
def test_a_seed_gives_the_same_events_in_another_process():
    assert trace_of_case(7, hash_seed="1") == trace_of_case(7, hash_seed="2") != ""


def test_another_seed_gives_other_events():
    assert simulate(elect, seed=1) != simulate(elect, seed=2)


def test_a_published_port_is_independent_of_this_machines():
    async def scenario(world):
        await elect(world)
        await world.must(f"service create -d --name api --publish {port}:auto -- sleep infinity")
        await world.until(lambda: f"port {port} is published" in "".join(world.trace()), 5, "the port")

    with socket.create_server(("127.0.0.1", 0)) as other_program:
        _, port = other_program.getsockname()
        simulate(scenario)


def test_a_port_of_one_cluster_is_not_offered_to_another():
    async def scenario(world):
        assert ports.is_unclaimed("127.0.0.1", FIRST_FREE_PORT)
        await elect(world)
        assert not ports.is_unclaimed("127.0.0.1", FIRST_FREE_PORT)

    simulate(scenario)


def test_a_paused_process_wakes_late_and_a_killed_one_does_not_clean_up():
    async def scenario(world):
        seen = []

        async def main():
            try:
                await trio.sleep(2)
                seen.append(trio.current_time())
                await trio.sleep(2)
            finally:
                seen.append("cleaned up")

        process = world.start_process("program", main)
        for action, seconds in ((process.resume, 1), (process.pause, 4), (process.resume, 1), (process.kill, 9)):
            action()
            await trio.sleep(seconds)
        assert seen == [5]
        assert await process.wait() == -9

    simulate(scenario)


def test_an_error_in_any_process_fails_the_scenario_with_its_seed_and_commands():
    async def crash():
        raise ZeroDivisionError

    async def scenario(world):
        await elect(world)
        world.start_process("program", crash)
        await trio.sleep(1)

    with pytest.raises(ZeroDivisionError, match=r"seed 5, commands:\n +0.0000 up -d"):
        simulate(scenario, seed=5)


def test_a_simulation_leaves_the_process_as_it_was():
    def state():
        return time.time, dict(os.environ), os.getcwd(), psutil.Process().num_fds()

    simulate(elect)  # storage keeps spare descriptors from its first use on
    before = state()
    simulate(elect)
    assert state() == before
