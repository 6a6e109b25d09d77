"""`status --wait` says whether the services work now, and changes nothing."""

import json
import math
import signal
from typing import NamedTuple

import pytest
import trio

from swarmtui.client.verdict.wait import RELOADER_DELAY_S
from tests.system.virtual.programs.edits import CHECKED, OFTEN_CHECKED, WRONG_ANSWER, Edits
from tests.system.virtual.programs.servers import Servers
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

PLAIN = "command: sleep infinity"
AFTER_MIGRATION = f"{PLAIN}, depends_on: {{migrate: {{condition: service_completed_successfully}}}}"


class Verdict(NamedTuple):
    code: int
    status: dict
    error: str
    took_s: float

    @property
    def works(self) -> dict[str, bool]:
        return {service["name"]: service["works"] for service in self.status["wait"]["services"]}


async def ask(world: World, words: str = "") -> Verdict:
    began_at = trio.current_time()
    result = await world.run(f"status --wait --format json {words}")
    status = json.loads(result.out)
    assert status["wait"]["works"] == (result.code == 0)
    assert all(line in result.error for line in status["wait"]["reason"].splitlines())
    return Verdict(result.code, status, result.error, trio.current_time() - began_at)


@simulated
async def test_it_sees_a_break_and_a_repair_between_two_checks_and_replaces_nothing(world):
    edits = Edits(world)
    await edits.start(web=f"{CHECKED}, restart: always", db=CHECKED)
    passed = await ask(world)
    assert (passed.code, passed.works) == (0, {"db": True, "web": True})
    assert RELOADER_DELAY_S <= passed.took_s < RELOADER_DELAY_S + 0.3

    edits.broken.add("web")
    failed = await ask(world)
    assert (failed.code, failed.works) == (1, {"db": True, "web": False})
    assert (
        failed.error == f"swarmtui: not working after 30 s: web is unhealthy: {WRONG_ANSWER}; see: swarmtui logs web\n"
    )
    assert failed.status["headline"] == "web UNHEALTHY"
    assert 28 <= edits.check_counts["web"] <= 34
    assert (await ask(world, "db")).works == {"db": True}
    (plain,) = await world.rows("status")
    assert plain["healthy"]
    assert failed.status.keys() - plain.keys() == {"wait"}

    edits.broken.clear()
    assert (await ask(world)).code == 0
    assert len(world.tasks) == 2


@simulated
async def test_code_that_passes_only_until_the_reloader_has_seen_the_edit_fails(world):
    edits = Edits(world)
    await edits.start(web=CHECKED)
    command = world.start("status --wait --wait-timeout 1s")
    await trio.sleep(RELOADER_DELAY_S - 0.1)
    edits.broken.add("web")
    assert (await command.wait()).code == 1


@simulated
async def test_a_pass_clears_an_unhealthy_task_also_without_a_time_limit(world):
    edits = Edits(world)
    await edits.start(web=OFTEN_CHECKED)
    await edits.make_unhealthy("web")
    command = world.start("status --wait --wait-timeout 0")
    await trio.sleep(65)
    edits.broken.clear()
    with trio.fail_after(2):
        result = await command.wait()
    assert (result.code, result.out.splitlines()[0]) == (0, "shop: HEALTHY")


@simulated
async def test_a_success_has_each_services_evidence_only_in_json(world):
    await Edits(world).start(web=CHECKED, api=AFTER_MIGRATION, migrate="command: 'true'")
    assert (await world.must("status --wait")).splitlines()[-1] == "working: api, migrate, web"
    services = (await ask(world)).status["wait"]["services"]
    assert [service["evidence"] for service in services] == ["none", "exit-code", "health-check"]


@simulated
async def test_it_fails_at_once_if_waiting_cannot_help(world):
    await Edits(world).start(web=CHECKED, api=PLAIN, idle=PLAIN, worker=PLAIN)
    await world.must("stop api")
    await world.must("scale idle=0")
    assert (await ask(world)).works == {"web": True, "worker": True}
    await world.must("kill worker")
    await trio.sleep(1)
    for names, reason in (("api web", "api is stopped"), ("idle", "scaled to 0"), ("", "will not be restarted")):
        verdict = await ask(world, names)
        assert (verdict.code, verdict.took_s < 1) == (1, True)
        assert reason in verdict.error
        assert "web" not in verdict.error
    assert "no such service: wbe" in await world.must_fail("status --wait wbe")
    await world.must("stop")
    verdict = await ask(world)
    assert (verdict.code, verdict.took_s < 1) == (1, True)
    assert "there is no service to wait for" in verdict.error


@pytest.mark.parametrize(("keys", "line"), [("restart: always", "kill web"), ("restart: 'no'", "kill web --for 8s")])
@simulated
async def test_it_waits_for_a_killed_task_that_will_come_back(world, keys, line):
    await Edits(world).start(web=f"{CHECKED}, {keys}")
    await world.must(line)
    await trio.sleep(0.1)
    assert (await ask(world)).code == 0
    assert len(world.running("web")) == 1


@pytest.mark.parametrize(("crash_count", "code"), [(1, 0), (100, 1)])
@simulated
async def test_a_worker_that_runs_between_its_first_crashes_does_not_work(world, crash_count, code):
    async def work(task):
        await trio.sleep(4 if len(world.tasks) <= crash_count else math.inf)
        return 1

    world.programs["worker.sh"] = work
    await Edits(world).start(worker="command: sh worker.sh, restart: always")
    await world.until(lambda: len(world.tasks) == 2, 10, "the first crash")
    assert (await ask(world)).code == code


@simulated
async def test_it_waits_for_a_migration_and_ends_when_that_fails(world):
    exit_codes = [0, 0, 3]

    async def migrate(task):
        await trio.sleep(10)
        return exit_codes.pop(0)

    async def interrupt_start():
        with trio.move_on_after(1):
            await world.must("start migrate")

    world.programs["migrate.sh"] = migrate
    await Edits(world).start(migrate="command: sh migrate.sh", web=AFTER_MIGRATION)
    await interrupt_start()
    assert "migrate has not completed yet" in (await ask(world, "--wait-timeout 1s")).error
    assert (await ask(world)).code == 0
    assert not world.running("migrate")
    await interrupt_start()
    failed = await ask(world)
    assert (failed.code, failed.works, failed.took_s < 11) == (1, {"migrate": False, "web": True}, True)


@simulated
async def test_a_scheduled_job_counts_only_if_it_is_named(world):
    await Edits(world).start(web=PLAIN)
    await world.must("service create --name report --schedule '*/5 * * * * *' --restart-condition none -- false")
    await trio.sleep(6)
    assert (await ask(world)).works == {"web": True}
    assert (await ask(world, "--wait-timeout 3s report")).works == {"report": False}


@simulated
async def test_a_port_that_has_just_closed_fails_a_service_without_a_check(world):
    servers = Servers(world)
    await Edits(world).start(web="command: sh server.sh uses-assigned-port, ports: ['8000:auto']")
    await trio.sleep(11)
    servers.is_broken = True
    assert "web does not answer on its port" in (await ask(world, "--wait-timeout 1s")).error
    assert (await ask(world, "--wait-timeout 5s")).status["headline"] == "web NOT ANSWERING"
    servers.is_broken = False
    assert (await ask(world)).code == 0


@simulated
async def test_a_procfiles_web_must_begin_to_listen(world):
    servers = Servers(world)
    servers.is_broken = True
    world.write("Procfile", "web: sh server.sh retries\nworker: sleep infinity")
    await world.must("up -d")
    assert (await ask(world, "--wait-timeout 1s")).works == {"web": False, "worker": True}
    servers.is_broken = False
    assert (await ask(world)).code == 0


@simulated
async def test_a_check_that_hangs_is_named_and_delays_no_other(world):
    edits = Edits(world)
    await edits.start(web=CHECKED, db=CHECKED)
    edits.check_s["web"] = math.inf
    verdict = await ask(world, "--wait-timeout 5s")
    assert (verdict.works, verdict.took_s < 8) == ({"db": True, "web": False}, True)
    assert "web is unhealthy: its health check gets no answer" in verdict.error


@simulated
async def test_several_waits_share_a_slow_check_and_one_may_be_interrupted(world):
    edits = Edits(world)
    await edits.start(web=CHECKED)
    edits.check_s["web"] = 8
    commands = []
    for _ in range(4):
        commands.append(world.start("status --wait"))
        await trio.sleep(1)
    commands[0].send_signal(signal.SIGINT)
    assert [(await command.wait()).code for command in commands] == [130, 0, 0, 0]
    assert not edits.has_overlap


@simulated
async def test_a_node_that_is_paused_during_a_check_does_not_block_the_wait(world):
    edits = Edits(world)
    await edits.start("--managers 1 --workers 2", db=PLAIN)
    await world.must(
        "service create --name web --constraint node.role==worker --health-cmd 'sh check.sh' -- sleep infinity"
    )
    (task,) = world.running("web")
    edits.check_s["web"] = 5
    command = world.start("status --wait --wait-timeout 1m web")
    await trio.sleep(3)
    await world.must(f"pause -y {task.node}")
    assert (await command.wait()).code == 0
    assert any(other.node != task.node for other in world.running("web"))


@simulated
async def test_it_fails_without_a_quorum_and_without_a_cluster(world):
    await Edits(world).start("--managers 3", web=CHECKED)
    await world.must("kill -y n1 n2")
    verdict = await ask(world, "--wait-timeout 5s")
    assert (verdict.code, verdict.works, verdict.status["headline"]) == (1, {}, "NO QUORUM")
    assert "need --wait" in await world.must_fail("status web", code=2)
    assert "need --wait" in await world.must_fail("status --wait-timeout 0", code=2)
    command = world.start("status --wait")
    await trio.sleep(3)
    await world.must("down")
    assert (await command.wait()).code == 4
    await world.must_fail("status --wait", code=4)
