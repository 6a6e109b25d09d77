"""Notes on closed ports, tasks that died with their node, and the waits for a Procfile's `web`."""

import json
import re

import pytest
import trio

from swarmtui.cli.lesson import run_command
from swarmtui.client.cluster import connect_to
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.teaching.player import Player
from swarmtui.lessons.lesson import LessonStep
from tests.system.virtual.programs.servers import ASSIGNED_PORT, OTHER_PORT, PORT, Observer, Servers
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow


@simulated
async def test_a_task_that_died_with_its_node_has_no_verdict_and_no_note(world):
    Servers(world)
    await world.must("up -d --managers 3 --workers 1")
    await world.must("service create --name web --mode global --publish 8000:auto -- sh server.sh uses-assigned-port")
    observer = Observer(world, ASSIGNED_PORT)
    async with observer.watching_console():
        await world.must("kill -y n1 n2 n3")
        await trio.sleep(12)
        world.start("start n1")  # without a quorum, its task's record cannot change
        await trio.sleep(8)
        assert json.loads((await world.run("status --format json")).out)["notes"] == []
        await world.must("heal")
        await observer.check_status(after_s=15)


@simulated
async def test_a_closed_port_that_is_no_problem_is_noted_until_it_listens(world):
    servers = Servers(world)
    world.write("compose.yaml", f"services: {{api: {{command: sh server.sh retries, ports: ['{PORT}:{PORT}']}}}}")
    await world.must("up -d")
    servers.is_broken = True
    assert (await Observer(world, service="api").check_status(after_s=15))["notes"] == []
    text = rf"api: port {PORT} closed \d+ s ago"
    assert re.search(text, (await world.run("service update --env-add DEBUG=0 api")).error)
    with trio.fail_after(2):
        assert re.match(f"shop: HEALTHY\nNOTE: {text}\n", await world.must("status"))
        status = json.loads(await world.must("status --format json"))
        up = await world.run("up -d --format json")
    last = json.loads(up.out.splitlines()[-1])
    assert (up.code, last["Healthy"], status["healthy"]) == (0, True, True)
    assert re.search(text, up.error)
    for (note,) in (status["notes"], last["Notes"]):
        assert re.fullmatch(text, note.pop("text"))
        assert note == {"subject": "api", "port": PORT}
    servers.is_broken = False
    assert (await Observer(world, service="api").check_status(after_s=2))["notes"] == []


@simulated
async def test_the_alarm_of_a_line_survives_a_restart_but_not_a_stop(world):
    servers = Servers(world)
    world.write("Procfile", "api: sh server.sh ignores-port")
    await world.must("up -d")
    await trio.sleep(15)
    servers.is_broken = True
    await trio.sleep(10)
    assert f"nothing is listening on port {OTHER_PORT}" in (await world.run("restart api")).error
    await world.must("stop api")
    await world.must("start api")
    await trio.sleep(12)
    assert f"HEALTHY\nNOTE: api: port {OTHER_PORT} closed" in await world.must("status")


def write_web(world, start_s, habit="retries"):
    world.write("Procfile", f"web: sh server.sh {habit}\nworker: sleep infinity")
    servers = Servers(world)
    servers.start_s = start_s
    return servers


@pytest.mark.parametrize(("habit", "port"), [("retries", PORT), ("ignores-port", OTHER_PORT)])
@simulated
async def test_an_explicit_wait_and_a_restart_end_when_web_listens(world, habit, port):
    write_web(world, 6, habit)
    for line in ("up --wait", "restart web"):
        with trio.fail_after(9):
            await world.must(line)
        assert not Observer(world, port).failing()


@simulated
async def test_only_an_explicit_wait_is_delayed_by_a_web_that_has_never_listened(world):
    write_web(world, 3600)
    with trio.fail_after(6):
        await world.must("up -d")
        await world.must("restart web")
    with trio.fail_after(11):
        assert "nothing is listening on port" in await world.must_fail("up --wait --wait-timeout 3")


@simulated
async def test_a_web_that_ends_during_the_wait_fails_it(world):
    write_web(world, 5).quits_at_start = True
    assert "web exited with code 0" in await world.must_fail("up --wait")


@simulated
async def test_the_wait_for_ports_does_not_use_up_the_limit_of_a_step(world):
    await world.must("up -d --managers 1")
    await world.must("service create --detach --name web --publish 8000:auto -- sleep infinity")
    async with connect_to(world.cluster_directory) as cluster:
        began_at = trio.current_time()
        step = LessonStep(text="", run=("service scale web=2", "restart web"), within_s=8)
        await Player(run_command).play(step, cluster)
        assert trio.current_time() > began_at + 20
        with pytest.raises(CommandFailed, match="timed out after 2 s"):
            await Player(run_command).play(LessonStep(text="", run=("restart web",) * 3, within_s=2), cluster)
