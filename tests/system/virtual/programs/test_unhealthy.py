"""`up`, `start` and `ps` agree with `status --wait` about a task that runs but does not work."""

import math

import pytest
import trio

from swarmtui.client.verdict.fresh_checks import RECHECK_S
from swarmtui.interpreter.grammar import UsageProblem, parse
from tests.system.virtual.programs.edits import OFTEN_CHECKED, WRONG_ANSWER, Edits
from tests.system.virtual.programs.servers import Servers
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("line", ["up -d", "start web", "start --wait web", "start web.1"])
@simulated
async def test_a_command_fails_for_an_unhealthy_task_only_until_it_is_repaired(world, line):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED, db=OFTEN_CHECKED)
    await edits.make_unhealthy("web")
    edits.check_counts.clear()
    assert f"is unhealthy: {WRONG_ANSWER}" in await world.must_fail(line)
    edits.broken.clear()
    await world.must(line)
    await world.must(line)
    assert edits.check_counts == {"web": 2}  # no task whose last check has passed
    assert (await world.must("status")).startswith("shop: HEALTHY")
    assert len(world.tasks) == 2


@pytest.mark.parametrize("line", ["up -d", "start web"])
@simulated
async def test_a_check_that_hangs_delays_the_failure_only_briefly(world, line):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED)
    await edits.make_unhealthy("web")
    edits.check_s["web"] = math.inf
    with trio.fail_after(RECHECK_S + 1):
        assert WRONG_ANSWER in await world.must_fail(line)


@simulated
async def test_start_only_warns_of_an_unhealthy_service_that_it_was_not_asked_for(world):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED, worker="command: sleep infinity")
    await edits.make_unhealthy("web")
    assert "web" not in (await world.run("start worker")).error
    await world.must("stop worker")
    result = await world.run("start")
    assert (result.code, len(world.running("worker"))) == (0, 1)
    assert "done, but not healthy (web UNHEALTHY)" in result.error
    edits.broken.clear()
    assert "healthy" not in (await world.run("start")).error


@simulated
async def test_start_checks_the_unhealthy_dependency_that_would_keep_a_service_down(world):
    edits = Edits(world)
    await edits.start(db=OFTEN_CHECKED, web="command: sleep infinity, depends_on: {db: {condition: service_healthy}}")
    await world.must("stop web")
    await edits.make_unhealthy("db")
    edits.broken.clear()
    with trio.fail_after(5):
        await world.must("start web")


@simulated
async def test_a_change_of_health_does_not_reset_the_age_of_a_task(world):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED)
    await trio.sleep(250)
    await edits.make_unhealthy("web")
    assert "Running 5 minutes ago (unhealthy)" in await world.must("ps")
    edits.broken.clear()
    await world.must("status --wait")
    assert "Running 5 minutes ago (healthy)" in await world.must("ps")


@simulated
async def test_new_failures_of_its_check_do_not_reset_the_age_of_a_starting_task(world):
    edits = Edits(world)
    edits.broken.add("web")
    await world.must("up -d --managers 1")
    check = "--health-cmd 'sh check.sh' --health-interval 1m --restart-condition none"
    await world.must(f"service create -d --name web {check} -- sleep infinity")
    await trio.sleep(200)
    assert "Starting 3 minutes ago (unhealthy)" in await world.must("ps")


@simulated
async def test_the_table_of_ps_marks_each_task_that_does_not_answer(world):
    servers = Servers(world)
    server = "command: sh server.sh uses-assigned-port, ports: ['8000:auto'], deploy: {replicas: 2}"
    await Edits(world).start(web=server, worker="command: sleep infinity")
    await trio.sleep(300)
    assert "NOT ANSWERING" not in await world.must("ps")
    before = await world.rows("ps")
    servers.is_broken = True
    await trio.sleep(10)
    marked = [line.split()[1] for line in (await world.must("ps")).splitlines() if "ago (NOT ANSWERING)" in line]
    assert marked == ["web.1", "web.2"]
    assert await world.rows("ps") == [{**row, "ListeningPorts": []} for row in before]
    servers.is_broken = False
    await world.must("status --wait")
    assert "NOT ANSWERING" not in await world.must("ps")


def test_the_refusals_of_composes_ways_to_wait_name_status_wait():
    for words in (["wait", "web"], ["up", "--no-recreate"]):
        with pytest.raises(UsageProblem, match="swarmtui status --wait"):
            parse(words)
