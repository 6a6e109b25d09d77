"""The commands and Python give one verdict, give it in time, and `up --wait` tries again what has failed."""

import math
import os
import signal

import pytest
import trio

from swarmtui.client import NotHealthy
from swarmtui.client.cluster import connect_to
from swarmtui.client.verdict import wait
from tests.system.virtual.programs.edits import CHECKED, Edits
from tests.system.virtual.programs.servers import PORT, Servers
from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

SERVER = {"command": "sh server.sh retries", "ports": [f"{PORT}:{PORT}"]}
PASSING = {"test": "true"}


async def python_verdict(world: World, timeout_s: float = 5, role: str = "") -> str:
    async with connect_to(world.cluster_directory, role) as cluster:
        try:
            await cluster.services.wait_healthy(timeout_s=timeout_s)
        except NotHealthy as error:
            return str(error)
    return ""


async def timed(world: World, line: str) -> tuple[int, float]:
    began_at = trio.current_time()
    result = await world.run(line)
    return result.code, trio.current_time() - began_at


@pytest.mark.parametrize(
    ("services", "cure"),
    [
        ({"api": SERVER}, "or if that port may stay closed, give api a health check"),
        ({"api": SERVER | {"healthcheck": PASSING}}, ""),
        ({"api": SERVER | {"healthcheck": PASSING}, "ui": {"depends_on": ["api"]}}, "remove it from the ports of api"),
        ({"api": SERVER | {"healthcheck": PASSING, "command": "sh server.sh retries $PORT"}}, "swarmtui logs api"),
    ],
)
@simulated
async def test_every_wait_fails_a_server_that_never_listens_unless_its_port_is_excused(world, services, cure):
    Servers(world).is_broken = True
    compose(world, **services)
    for line in ("up --wait", "status --wait"):
        result = await world.run(line)
        assert (result.code, cure in result.error) == (1 if cure else 0, True), line
    said = await python_verdict(world)
    assert (bool(said), cure in said) == (bool(cure), True)


@simulated
async def test_python_runs_the_checks_again_and_fails_at_once_if_waiting_cannot_help(world):
    edits = Edits(world)
    await edits.start(web=CHECKED, worker="command: sleep infinity")
    edits.broken.add("web")
    assert "web is unhealthy: HTTP 500" in await python_verdict(world)
    assert await python_verdict(world, role="observer") == ""  # it may not ask for a check
    edits.broken.clear()
    assert await python_verdict(world) == ""
    await world.must("kill worker")
    with trio.fail_after(3):
        assert "will not be restarted" in await python_verdict(world, timeout_s=60)


@simulated
async def test_a_line_that_has_listened_must_listen_again_after_a_restart(world):
    servers = Servers(world)
    world.write("Procfile", "api: sh server.sh retries\nworker: sleep infinity")
    await world.must("up --wait")
    await trio.sleep(5)
    servers.is_broken = True
    world.write(".env", "BAD=1")
    assert "nothing is listening" in await world.must_fail("up --wait")
    assert "nothing is listening" in await python_verdict(world)
    (broken,) = world.running("api")
    await world.must_fail("up --wait")
    assert world.running("api") != [broken], "its reloader may have missed a repair"
    servers.is_broken = False
    await world.must("up --wait")


@simulated
async def test_a_line_with_port_in_its_command_must_not_exit(world):
    Servers(world).quits_at_start = True
    world.write("Procfile", "api: sh server.sh retries $PORT\nassets: true")
    said = await world.must_fail("up --wait")
    assert "api exited with code 0 and will not be restarted, but its command has $PORT" in said
    assert "assets exited" not in said
    assert "api exited" in await python_verdict(world)


@pytest.mark.parametrize(
    ("timings", "limit_s"), [({}, 30), ({"start_period": "2m"}, 120), ({"interval": "10s", "retries": 10}, 100)]
)
@simulated
async def test_a_task_that_never_passes_is_reported_after_the_stated_time(world, timings, limit_s):
    Edits(world).broken.add("web")
    compose(world, web={"healthcheck": {"test": "sh check.sh", **timings}})
    code, took_s = await timed(world, "up --wait")
    assert (code, limit_s - 1 < took_s < limit_s + 2) == (1, True), took_s


@pytest.mark.parametrize("line", ["up --wait", "status --wait"])
@simulated
async def test_a_start_period_is_time_for_a_port_too(world, line):
    Servers(world).start_s = 70
    compose(world, db=SERVER | {"healthcheck": PASSING | {"start_period": "2m"}}, web={"depends_on": ["db"]})
    await world.must("up -d")
    await world.must(line)
    assert len(world.tasks) == 2


@simulated
async def test_reloaders_get_their_time_from_the_newest_edit(world):
    await Edits(world).start(web=CHECKED)
    with pytest.MonkeyPatch.context() as patch:
        for age_s, least_s in ((60, 0), (0.5, 1.5)):
            patch.setattr(wait, "seconds_since_edit", lambda paths, limit_s, age_s=age_s: age_s)
            for line in ("up --wait", "status --wait"):
                code, took_s = await timed(world, line)
                assert (code, least_s <= took_s < least_s + 0.3) == (0, True), took_s


# ---- trying again ----


class Reloader:
    """Runs `sh reloader.sh`, whose server listens only if its package was there when the process started."""

    def __init__(self, world: World) -> None:
        self.has_package = False
        self._world = world
        world.programs["reloader.sh"] = self._run

    async def _run(self, task) -> int:
        if self.has_package:
            async with self._world.network.bind(f"127.0.0.1:{PORT}", None, None):
                await trio.sleep_forever()
        await trio.sleep_forever()
        return 0


@pytest.mark.parametrize("keys", [{}, {"ports": [], "healthcheck": {"test": "sh check.sh"}}])
@simulated
async def test_a_task_that_has_not_come_up_is_tried_again_after_each_failed_verdict(world, keys):
    reloader = Reloader(world)
    edits = Edits(world)
    edits.broken.add("api")
    compose(world, api=SERVER | {"command": "sh reloader.sh"} | keys)
    await world.run("up -d --wait-timeout 15")
    await world.must_fail("up --wait --wait-timeout 15")
    assert len(world.tasks) == 1  # no verdict had failed on it, so it may have been starting
    second = await world.run("up --wait --wait-timeout 15")
    assert (second.code, len(world.tasks)) == (1, 2)
    assert "if it is only slow, raise --wait-timeout" in second.out
    reloader.has_package = True
    edits.broken.clear()
    await world.must("up --wait")
    await world.must("up --wait")
    assert len(world.tasks) <= 3


@pytest.mark.parametrize(
    ("keys", "line"),
    [
        ({"volumes": ["data:/data"]}, "status"),
        ({}, "pause db"),
        ({"healthcheck": PASSING | {"start_period": "5m"}}, "status"),
    ],
    ids=["has a volume", "is paused", "has time left"],
)
@simulated
async def test_a_database_that_may_be_starting_is_never_restarted(world, keys, line):
    Servers(world).start_s = 3600
    compose(world, db=SERVER | keys, web={"depends_on": ["db"]})
    await world.must_fail("up --wait --wait-timeout 15")
    await world.must(line)
    said = await world.must_fail("up --wait --wait-timeout 15")
    assert [task.service for task in world.tasks].count("db") == 1
    assert ("swarmtui restart db" in said) == (line == "status")


@simulated
async def test_a_crashed_service_does_not_wait_for_its_restart_delay(world):
    exit_codes = [1]

    async def work(task):
        await trio.sleep(5 if exit_codes else math.inf)
        return exit_codes.pop()

    world.programs["worker.sh"] = work
    compose(world, worker={"command": "sh worker.sh", "deploy": {"restart_policy": {"delay": "10m"}}})
    await world.must("up -d")
    await trio.sleep(10)
    with trio.fail_after(5):
        assert "started worker" in await world.must("up --wait")


# ---- what the latest `up` has selected ----


@simulated
async def test_a_removed_service_is_missing_until_an_up_leaves_it_out(world):
    compose(world, web={}, worker={})
    await world.must("up -d")
    await world.must("service rm worker")
    assert "the cluster lacks worker" in await world.must_fail("status --wait")
    assert "the cluster lacks worker" in await python_verdict(world)
    await world.must("status --wait web")
    await world.must("up --wait web")
    await world.must("status --wait")


@simulated
async def test_a_service_that_an_interrupted_up_has_stopped_is_not_started(world):
    compose(world, db={}, web={"depends_on": ["db"]})
    world.write(".env", "NAME=first")
    await world.must("up -d")
    world.write(".env", "NAME=second")
    command = world.start("up -d")
    await world.until(lambda: not world.running("web"), 5, "the stop of web")
    command.send_signal(signal.SIGINT)
    await command.wait()
    assert "NOT STARTED" in await world.must("status")
    assert "up has not started" in await python_verdict(world)
    await world.must("up --wait")
    await world.must("down")
    await world.must("up --wait db")
    assert (await world.must("status --wait")).startswith("shop: HEALTHY")


@simulated
async def test_without_a_project_there_is_no_verdict_on_the_demo(world):
    assert "--wait has nothing to judge" in await world.must_fail("up --wait")
    assert not world.hosts


@simulated
async def test_a_secrets_variable_that_only_this_shell_lacks_is_no_edit(world):
    web = {"secrets": ["token"], "environment": ["URL=db://${TOKEN:?}@db"]}
    compose(world, top={"secrets": {"token": {"environment": "TOKEN"}}}, web=web)
    await world.must("up --wait", environment={"TOKEN": "first"})
    await world.must("up --wait", environment={"TOKEN": "second"})
    await world.must("status --wait")
    world.write("compose.yaml", (world.project / "compose.yaml").read_text().replace("@db", "@other"))
    assert "web has changed in the files" in await world.must_fail("status --wait")


@simulated
async def test_a_local_deploy_waits_unless_it_is_detached(world):
    compose(world, idle={})
    await world.must("up -d")
    compose(world, "stack.yaml", api={"command": "false"})
    await world.must_fail("stack deploy -c stack.yaml waited")
    await world.must("stack deploy -c stack.yaml --detach detached")


# ---- what must not disturb a working program ----


@simulated
async def test_services_that_only_resemble_a_broken_server_work(world):
    Servers(world)
    compose(
        world,
        debugged=SERVER | {"ports": ["5678:5678", f"{PORT}:{PORT}"]},
        statsd={"ports": ["8125:8125/udp"]},
        web={"command": "true"},
        seed={"command": "sh -c 'true $$DB_PORT'"},
        unused={"ports": ["6000:6000"], "deploy": {"replicas": 0}},
        caller={"depends_on": ["debugged", "statsd", "seed", "unused"]},
    )
    await world.must("up --wait")
    assert await python_verdict(world) == ""


@pytest.mark.parametrize(
    "lines", [["stop web"], ["scale db=0"], ["kill --yes --for 3s db"], ["stop db", "up -d --no-deps web"]], ids=str
)
@simulated
async def test_a_service_that_is_away_on_purpose_or_for_a_while_fails_no_wait(world, lines):
    compose(world, db={}, web={"depends_on": ["db"]})
    for line in ("up -d", *lines):
        await world.must(line)
    assert await python_verdict(world, timeout_s=10) == ""


@simulated
async def test_a_host_in_dot_env_refuses_only_a_process_that_depends_on_it_and_keeps_it(world):
    world.write(".env", "DB_HOST=db")
    compose(world, db={}, web={"depends_on": ["db"]})
    assert "DB_HOST names db without a port" in await world.must_fail("up -d")
    compose(world, db={}, web={"depends_on": ["db"], "environment": {"DB_HOST": "localhost"}}, worker={})
    await world.must("up -d")


@pytest.mark.parametrize(("labels", "is_replaced"), [({}, False), ({"swarmtui.compose": "false"}, True)])
@simulated
async def test_a_failing_check_ends_a_process_only_under_swarms_rules(world, labels, is_replaced):
    edits = Edits(world)
    check = {"test": "sh check.sh", "interval": "1s"}
    compose(world, web={"healthcheck": check, "restart": "always", "labels": labels})
    await world.must("up -d")
    (task,) = world.running("web")
    edits.broken.add("web")
    await trio.sleep(20)
    assert (task not in world.running("web")) == is_replaced
    assert "HEALTHY\n" not in (await world.must("status")).replace("UNHEALTHY", "")


@simulated
async def test_a_shell_without_the_virtual_environment_changes_nothing(world):
    programs = world.project / "env/bin"
    programs.mkdir(parents=True)
    (programs / "sleep").touch(0o755)
    world.write("env/pyvenv.cfg", "")
    world.write("Procfile", "worker: sleep infinity")
    active = {"PATH": f"{programs}:{os.defpath}", "VIRTUAL_ENV": str(programs.parent)}
    await world.must("up -d", environment=active)
    result = await world.run("up -d")
    assert (result.code, f"source {programs}/activate && swarmtui up -d" in result.error) == (1, True)
    await world.must("up --wait", environment=active | {"FNM_MULTISHELL_PATH": "/2", "POSH_SESSION_ID": "2"})
    assert len(world.tasks) == 1
    (programs / "sleep").unlink()  # the service no longer needs it
    await world.must("up -d")
