"""Another program holds the port of `db`. A process starts on that program only if the user has asked for it."""

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.objects.records import Service
from tests.system.virtual.patches import FOREIGN_PID
from tests.system.virtual.projects import compose, running
from tests.system.virtual.taken_ports.project import (
    AFTER_MIGRATION,
    ALWAYS,
    DB,
    MIGRATE,
    PORT,
    SETTLE_S,
    WORKER,
    free_port,
    starts,
    take_port,
)
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

WAITS = f"waits for db: port {PORT} is taken by postgres (pid {FOREIGN_PID})"
PROMPT_S = 5.0


async def up_beside_foreign_server(world: World, **services: dict) -> str:
    """Return the errors of the first `up`."""
    compose(world, db=DB, **(services or {"migrate": MIGRATE, "web": AFTER_MIGRATION, "worker": WORKER, "docs": {}}))
    take_port(world)
    return await must_fail_promptly(world, "up -d")


async def must_fail_promptly(world: World, line: str, limit_s: float = PROMPT_S) -> str:
    began = trio.current_time()
    error = await world.must_fail(line)
    assert trio.current_time() < began + limit_s
    return error


@simulated
async def test_up_starts_the_rest_and_every_listing_says_what_waits(world: World):
    error = await up_beside_foreign_server(world)
    assert running(world) == ["db", "docs"]
    assert "swarmtui up --no-deps migrate web worker, or: swarmtui up --scale db=0" in error
    assert "may have used" not in error
    [status] = await world.rows("status")
    assert not status["healthy"]
    for said in (error, await world.must("status")):
        assert all(f"{name} {WAITS}" in said for name in ("migrate", "web", "worker"))
    listing = await world.must("ps --no-trunc")
    assert listing.count(WAITS) == 3
    assert "stopped" not in listing


@pytest.mark.parametrize(
    "lines",
    [
        ["up -d"],
        ["start migrate"],
        ["start web"],
        ["start worker.1"],
        ["restart worker"],
        ["scale worker=2"],
        ["service update --force worker"],
        ["run worker -- true"],
        ["stop", "up -d"],
        ["stop", "start migrate"],
        ["kill", "start migrate"],
        ["down", "up -d"],
        ["stop db", "start db", "start migrate"],
        ["stop db", "stop", "start migrate"],
        ["stop db", "down", "up -d"],
        ["stop db", "up -d migrate"],
        ["kill --yes n1", "start n1", "up -d"],
    ],
    ids=", ".join,
)
@simulated
async def test_no_command_gets_past_the_taken_port(world: World, lines: list[str]):
    await up_beside_foreign_server(world)
    for line in lines[:-1]:
        await world.must(line)
    assert f"port {PORT} " in await must_fail_promptly(world, lines[-1], 2 * PROMPT_S)
    await trio.sleep(SETTLE_S)
    assert starts(world, "migrate", "web", "worker") == []


@pytest.mark.parametrize("line", ["start", "restart"])
@simulated
async def test_starting_a_stopped_project_is_no_request_for_the_other_server(world: World, line: str):
    await up_beside_foreign_server(world)
    await world.must("stop")
    assert WAITS in await world.must_fail(line)
    assert starts(world, "migrate", "web", "worker") == []


@simulated
async def test_the_python_client_does_not_get_past_it(world: World):
    await up_beside_foreign_server(world)
    await world.must("stop")
    async with connect_to(world.cluster_directory) as cluster:
        await cluster.services.start("migrate")
        await cluster.host.power("worker", "restart")
    await trio.sleep(SETTLE_S)
    assert starts(world, "migrate", "worker") == []


@pytest.mark.parametrize("line", ["up -d", "start web"])
@pytest.mark.parametrize("delay_s", [0.0, SETTLE_S])
@simulated
async def test_once_the_port_is_free_only_the_migration_waits_for_a_command(world: World, line: str, delay_s: float):
    await up_beside_foreign_server(world)
    free_port(world)
    if delay_s:
        await trio.sleep(delay_s)
        assert starts(world, "migrate", "web", "worker") == ["worker"]
        assert "migrate waits for the next up or start: the port of db is free now" in await world.must("status")
    await world.must(line)
    await trio.sleep(SETTLE_S)
    assert sorted(starts(world, "migrate", "web", "worker")) == ["migrate", "web", "worker"]


@pytest.mark.parametrize("keys", [{}, {"deploy": {"mode": "replicated-job"}}], ids=["script", "job"])
@simulated
async def test_a_script_that_nothing_waits_for_runs_once_after_a_reboot(world: World, keys: dict):
    compose(world, db=DB, seed=MIGRATE | keys)
    await world.must("up -d")
    world.hosts[world.cluster_directory].process.kill()
    world.tasks.clear()
    take_port(world)
    assert f"seed {WAITS}" in await must_fail_promptly(world, "up -d")
    free_port(world)
    await trio.sleep(SETTLE_S)
    assert starts(world, "seed") == []
    await world.must("up -d")
    assert starts(world, "seed") == ["seed"]


@simulated
async def test_a_holder_that_is_exiting_delays_the_start_and_fails_nothing(world: World):
    compose(world, db=DB, migrate=MIGRATE, web=AFTER_MIGRATION)
    take_port(world)
    up = world.start("up -d")
    await world.until(lambda: world.running("db"), 5, "db")
    await trio.sleep(1.2)
    free_port(world)
    assert (await up.wait()).code == 0
    assert starts(world, "migrate", "web") == ["migrate", "web"]


@pytest.mark.parametrize("line", ["stop db", "service rm --yes db", "scale db=0"])
@simulated
async def test_giving_up_the_dependency_starts_nothing_by_itself(world: World, line: str):
    await up_beside_foreign_server(world)
    await world.must(line)
    await trio.sleep(SETTLE_S)
    assert starts(world, "migrate", "web", "worker") == []
    assert "worker waits for the next up or start" in await world.must("status")


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["up -d --scale db=0"], "migrate web worker"),
        (["scale db=0", "start worker"], "worker"),
        (["up -d --no-deps migrate web worker"], "migrate web worker"),
        (["up -d --no-deps migrate"], "migrate"),
        (["stop db", "restart worker"], "worker"),
        (["stop db", "start worker"], "worker"),
        (["stop db", "stop worker", "start worker"], "worker"),
        (["stop", "stop db", "start worker"], "worker"),
        (["down", "up -d --scale db=0 db", "up -d"], "migrate web worker"),
    ],
    ids=lambda value: ", ".join(value) if isinstance(value, list) else "",
)
@simulated
async def test_the_other_server_is_used_on_request(world: World, lines: list[str], expected: str):
    await up_beside_foreign_server(world)
    for line in lines[:-1]:
        await world.run(line)
    await world.must(lines[-1])
    await trio.sleep(SETTLE_S)
    assert sorted(starts(world, "migrate", "web", "worker")) == expected.split()


@simulated
async def test_a_stop_by_id_asks_for_the_other_server_too(world: World):
    await up_beside_foreign_server(world, worker=WORKER)
    await world.must(f"stop {world.store.by_name(Service, 'db').id}")
    await world.must("restart worker")
    assert running(world) == ["worker"]


@simulated
async def test_a_running_process_is_not_stopped_for_a_task_that_would_wait(world: World):
    await up_beside_foreign_server(world, worker=WORKER)
    await world.must("up -d --no-deps worker")
    compose(world, db=DB, worker=WORKER | {"environment": {"V": "2"}})
    assert "worker: not applied, so that its tasks keep running" in await must_fail_promptly(world, "up -d")

    await world.must("up -d --scale db=0")
    await world.run("scale db=1")
    for line in ("restart worker", "restart worker.1"):
        assert "it would stay down, because port 5432 of db is taken" in await must_fail_promptly(world, line)
    assert [task.environment.get("V") for task in world.running("worker")] == ["2"]
    assert starts(world, "worker") == ["worker", "worker"]

    world.running("worker")[0].process.kill()
    await world.run("start worker")
    assert not world.running("worker")


@simulated
async def test_a_process_that_crashes_is_not_restarted_on_the_other_server(world: World):
    compose(world, db=DB, worker=WORKER | {"restart": "always"})
    await world.must("up -d")
    await world.must("stop db")
    take_port(world)
    await world.must("start db")
    world.running("worker")[0].process.kill()
    await trio.sleep(SETTLE_S)
    assert not world.running("worker")
    free_port(world)
    await world.until(lambda: world.running("worker"), PROMPT_S, "the worker")


@simulated
async def test_one_scheduled_run_waits_and_later_ones_are_skipped(world: World):
    await up_beside_foreign_server(world, report=MIGRATE | {"x-swarmtui": {"schedule": "* * * * *"}})
    await trio.sleep(200)
    assert starts(world, "report") == []
    assert f"report {WAITS}" in await world.must("status")
    assert f"report {WAITS}" in await must_fail_promptly(world, "start report")
    free_port(world)
    await trio.sleep(PROMPT_S)
    assert starts(world, "report") == ["report"]


@simulated
async def test_a_run_that_is_due_while_down_stops_the_services_does_not_start(world: World):
    await up_beside_foreign_server(world, slow={}, report=MIGRATE | {"x-swarmtui": {"schedule": "* * * * *"}})
    world.running("slow")[0].ignores_signals = True
    await world.must("down -t 70")
    assert starts(world, "report") == []


@pytest.mark.parametrize("is_taken", [True, False])
@simulated
async def test_after_a_stop_of_the_whole_project_a_new_process_needs_a_free_port(world: World, is_taken: bool):
    compose(world, db=DB, docs={})
    for line in ("up -d", "stop", "start docs"):
        await world.must(line)
    if is_taken:
        take_port(world)
    compose(world, db=DB, docs={}, worker=WORKER)
    result = await world.run("up -d")
    assert (result.code, WAITS in result.error) == (is_taken, is_taken)
    assert running(world) == (["db", "docs"] if is_taken else ["db", "docs", "worker"])


@simulated
async def test_an_optional_dependency_keeps_nothing_from_starting(world: World):
    optional = {"depends_on": {"db": {"condition": "service_started", "required": False}}}
    assert "worker may have used the program on port 5432" in await up_beside_foreign_server(world, worker=optional)
    assert running(world) == ["db", "worker"]


@simulated
async def test_a_port_that_a_kill_has_closed_keeps_nothing_from_starting(world: World):
    compose(world, db=DB | {"restart": "no"}, migrate=MIGRATE | {"profiles": ["tools"]}, worker=WORKER)
    await world.must("up -d")
    await world.must("kill db")
    await world.must("restart worker")
    assert starts(world, "worker") == ["worker", "worker"]


@simulated
async def test_only_a_task_with_a_port_to_check_waits_for_a_silent_host(world: World):
    always = {"restart": "always"}
    compose(world, db=DB, worker=WORKER | always, docs=always)
    await world.must("up -d")
    host = world.hosts[world.cluster_directory].process
    host.pause()
    for name in ("worker", "docs"):
        world.running(name)[0].process.kill()
    await trio.sleep(SETTLE_S)
    assert running(world) == ["db", "docs"]
    assert any("waits for the host process" in task.status.error for task in world.store.tasks())
    host.resume()
    await world.until(lambda: world.running("worker"), 2 * PROMPT_S, "the worker")


@pytest.mark.parametrize("line", ["stop cache", "scale cache=0", "service rm --yes cache"])
@simulated
async def test_a_server_starts_by_itself_although_another_dependency_was_given_up(world: World, line: str):
    await up_beside_foreign_server(world, cache={"ports": ["6379:auto"]}, worker={"depends_on": ["db", "cache"]})
    await world.must(line)
    await trio.sleep(PROMPT_S)
    free_port(world)
    await world.until(lambda: world.running("worker"), PROMPT_S, "the worker")


@simulated
async def test_replacing_a_waiting_task_is_neither_a_failure_nor_an_attempt(world: World):
    deploy = {"restart_policy": {"max_attempts": 1}, "update_config": {"failure_action": "rollback"}}
    worker = WORKER | {"deploy": deploy}
    await up_beside_foreign_server(world, worker=worker)
    compose(world, db=DB, worker=worker | {"environment": {"V": "2"}})
    for _ in range(3):
        assert WAITS in await world.must_fail("up -d")
    free_port(world)
    await trio.sleep(SETTLE_S)
    assert world.store.by_name(Service, "worker").update_status.state.value == "completed"
    world.running("worker")[0].process.kill()
    await trio.sleep(SETTLE_S)
    assert [task.environment["V"] for task in world.running("worker")] == ["2"]


@pytest.mark.parametrize("is_taken", [True, False])
@pytest.mark.parametrize(
    "line", ["restart", "restart db worker", "restart worker db", "restart worker.1 db", "restart db"]
)
@simulated
async def test_a_restart_that_starts_the_dependency_leaves_its_caller_running(world: World, line: str, is_taken: bool):
    depends_on = {"db": {"condition": "service_started", "restart": line == "restart db"}}
    compose(world, db=DB, worker={"depends_on": depends_on} | ALWAYS)
    await world.must("up -d")
    await world.must("stop db")
    if is_taken:
        take_port(world)
        assert "cannot restart worker: it would stay down" in await world.must_fail(line)
    else:
        await world.must(line)
    await trio.sleep(SETTLE_S)
    assert world.running("worker")
    assert len(starts(world, "worker")) == (1 if is_taken else 2)


def change_file_during_watch(world: World, monkeypatch) -> None:
    world.write("worker.py", "")
    changed = [world.project / "worker.py"]
    monkeypatch.setattr("swarmtui.commands.local.watch.actions.follow_changes", lambda _, report, *__: report(changed))


@simulated
async def test_watch_reports_no_restart_of_a_waiting_process(world: World, monkeypatch):
    change_file_during_watch(world, monkeypatch)
    await up_beside_foreign_server(world, worker=WORKER | {"develop": {"watch": ["worker.py"]}})
    assert f"worker: not restarted, because it {WAITS}" in (await world.run("watch --no-up")).error


@simulated
async def test_watch_leaves_a_process_running_until_its_successor_can_start(world: World, monkeypatch):
    change_file_during_watch(world, monkeypatch)
    compose(world, db=DB, worker=WORKER | {"develop": {"watch": ["worker.py"]}})
    await world.must("up -d")
    await world.must("stop db")
    take_port(world)
    await world.must("start db")
    assert "it would stay down" in (await world.run("watch --no-up")).error
    await trio.sleep(SETTLE_S)
    assert world.running("worker")
    free_port(world)
    assert "restarted worker" in await world.must("watch --no-up")
