"""A plain command starts what it needs, and does not exit with 0 for what it has not done."""

import pytest
import trio

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.apply import carry_out
from swarmtui.datadir.markers.manual_counts import ManualCount, read_manual_counts
from swarmtui.datadir.markers.own_ports import read_own_ports
from tests.system.virtual.projects import compose, running
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

AFTER_MIGRATION = {"migrate": {"condition": "service_completed_successfully"}}


async def guarded_ports(world: World) -> list[int]:
    await trio.sleep(1)  # in virtual time, for the host to follow the store
    return sorted(own.port for own in read_own_ports(world.cluster_directory).ports)


@pytest.mark.parametrize(("line", "starts"), [("up -d", True), ("run web true", True), ("restart web", False)])
@simulated
async def test_up_and_run_start_a_stopped_dependency(world: World, line: str, starts: bool) -> None:
    compose(world, db={}, web={"depends_on": ["db"]})
    await world.must("up -d")
    await world.must("stop db")
    await world.must(line)
    assert ("db" in running(world)) == starts


@pytest.mark.parametrize("is_new", [True, False])
@simulated
async def test_a_scale_to_zero_lasts_until_reset_and_another_count_does_not(world: World, is_new: bool) -> None:
    compose(world, db={}, web={"depends_on": ["db"]})
    if not is_new:
        await world.must("up -d")
    await world.must("up -d --scale db=0 --scale web=2")
    for line in ("run web true", "down", "up -d"):
        await world.must(line)
    await trio.sleep(1)
    assert running(world) == ["web"]
    await world.must("up -d --reset db")
    assert running(world) == ["db", "web"]


@pytest.mark.parametrize("options", ["-f compose.yaml -f dev.yaml", "--env-file dev.env"])
@simulated
async def test_run_does_not_undo_the_files_of_the_latest_up(world: World, options: str) -> None:
    compose(world, db={}, web={"depends_on": ["db"]})
    compose(world, "dev.yaml", db={"environment": ["MODE=dev"]})
    world.write("dev.env", "MODE=dev")
    await world.must("up -d")
    await world.must(f"{options} up -d")
    _, same, other, *_ = (await world.must_fail("run web true")).splitlines()
    await world.must(same.rpartition(": swarmtui ")[2])
    assert world.running("db")[0].environment["MODE"] == "dev"
    await world.must(other.rpartition(": swarmtui ")[2])
    assert "MODE" not in world.running("db")[0].environment
    await world.must("down")
    await world.must("run web true")


@pytest.mark.parametrize("verb", ["start", "restart"])
@simulated
async def test_a_migration_that_is_started_again_is_awaited(world: World, verb: str) -> None:
    codes = [0, 1, 1, 0]

    async def migrate(task) -> int:
        await trio.sleep(6)
        return codes.pop(0)

    world.programs["migrate.sh"] = migrate
    compose(world, migrate={"command": "sh migrate.sh"}, web={"depends_on": AFTER_MIGRATION})
    await world.must("up -d")
    for _ in range(2):
        assert "non-zero exit (1)" in await world.must_fail(f"{verb} migrate")
    await world.must(f"{verb} migrate")
    assert not codes


@simulated
async def test_up_refuses_only_a_selected_service_whose_steps_cannot_run(world: World) -> None:
    compose(world, web={"pre_start": [{"command": "true"}]}, db={"pre_start": []})
    assert "cannot run the pre_start steps of web" in await world.must_fail("up -d")
    assert not world.cluster_directory.exists()
    await world.must("up -d db")


@simulated
async def test_a_second_down_with_volumes_succeeds_beside_a_procfile(world: World) -> None:
    world.write("Procfile", "worker: sleep infinity")
    for line in ("down -v", "up -d", "down -v", "down -v"):
        await world.must(line)


def write_version(world: World, version: str, replicas: int = 3) -> None:
    async def serve(task) -> int:
        if task.environment["V"] != "bad":
            await trio.sleep_forever()
        return 1

    world.programs["serve.sh"] = serve
    compose(
        world, web={"command": "sh serve.sh", "environment": {"V": version}, "deploy": {"replicas": replicas}}, db={}
    )


async def versions(world: World) -> list[str]:
    await trio.sleep(30)
    return [task.environment["V"] for task in world.running("web")]


@pytest.mark.parametrize("stop", [["down"], ["down --timeout 0"], ["down", "up -d db"]])
@simulated
async def test_a_restart_rolls_back_an_update_that_has_failed_halfway(world: World, stop: list[str]) -> None:
    write_version(world, "good")
    await world.must("up -d")
    await world.must_fail("service update --env-add V=bad web")
    for line in stop:
        await world.must(line)
    started_count = len(world.tasks)
    await world.must("up -d")
    assert await versions(world) == ["good"] * 3
    assert all(task.environment.get("V") != "bad" for task in world.tasks[started_count:])


@simulated
async def test_up_fails_if_it_rolls_back_the_version_in_the_file(world: World) -> None:
    write_version(world, "good")
    await world.must("up -d")
    write_version(world, "bad")
    await world.must_fail("up -d")
    await world.must("down")
    assert "rolled back" in await world.must_fail("up -d")
    assert await versions(world) == ["good"] * 3
    await world.must_fail("up -d")
    assert await versions(world) == ["good"] * 2


@simulated
async def test_after_an_edit_only_the_version_in_the_file_starts(world: World) -> None:
    write_version(world, "good")
    await world.must("up -d")
    write_version(world, "bad")
    await world.must_fail("up -d")
    await world.must("down")
    write_version(world, "fixed")
    started_count = len(world.tasks)
    await world.must("up -d")
    assert {task.environment["V"] for task in world.tasks[started_count:] if task.service == "web"} == {"fixed"}


@simulated
async def test_without_a_replica_of_the_old_version_nothing_is_rolled_back(world: World) -> None:
    write_version(world, "good", replicas=1)
    await world.must("up -d")
    await world.must_fail("service update --env-add V=bad web")
    await world.must("down")
    await world.must_fail("up -d")
    assert await versions(world) == []


@simulated
async def test_run_follows_the_default_files_if_the_latest_up_has_named_no_others(world: World) -> None:
    compose(world, db={}, web={"depends_on": ["db"]})
    world.write(".env", "")
    await world.must("--env-file .env up -d")
    await world.must("run web true")
    compose(world, "compose.override.yaml", db={"environment": ["MODE=dev"]})
    await world.must("run web true")
    await world.must("up -d")
    (world.project / "compose.override.yaml").unlink()
    await world.must("run web true")
    await world.must("up -d")


@pytest.mark.parametrize("is_override_new", [False, True])
@simulated
async def test_an_override_file_that_compose_file_leaves_out_stays_out(world: World, is_override_new: bool) -> None:
    compose(world, web={})
    world.write(".env", "COMPOSE_FILE=compose.yaml")
    if is_override_new:
        await world.must("up -d")
    compose(world, "compose.override.yaml", extra={})
    for line in ("up -d", "up -d", "run web true", "down", "up -d", "--cluster . up -d"):
        await world.must(line)
    assert running(world) == ["web"]
    await world.must("down --volumes --yes")


@simulated
async def test_a_changed_compose_file_brings_back_no_override_file(world: World) -> None:
    compose(world, web={})
    compose(world, "compose.override.yaml", extra={})
    compose(world, "prod.yaml", db={})
    world.write(".env", "COMPOSE_FILE=compose.yaml")
    await world.must("up -d")
    world.write(".env", "COMPOSE_FILE=compose.yaml:prod.yaml")
    assert "db is new in the files" in await world.must_fail("status --wait")
    assert "override" not in await world.must_fail("up -d")
    await world.must("--cluster . up -d")
    assert running(world) == ["web"]


@simulated
async def test_the_port_of_an_inactive_profile_may_lead_to_another_clusters_server(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"], "profiles": ["local"]}, cache={"ports": ["6379:auto"]}, worker={})
    await world.must("up -d worker")
    assert await guarded_ports(world) == [6379]
    await world.must("--profile local up -d")
    await world.must("up -d")
    assert await guarded_ports(world) == [5432, 6379]


@pytest.mark.parametrize("is_stopped", [False, True])
@pytest.mark.parametrize("change", ["none", "scale", "edit"])
@simulated
async def test_a_port_is_guarded_again_once_its_service_has_replicas(
    world: World, change: str, is_stopped: bool
) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    await world.must("up -d --scale db=0")
    if change == "scale":
        await world.must("scale db=1")
    if change == "edit":
        compose(world, db={"ports": ["5432:auto"], "deploy": {"replicas": 2}}, web={})
    if is_stopped:
        await world.must("down")
    await world.must("up -d")
    assert ("db" in running(world)) == (change != "none")
    assert await guarded_ports(world) == ([] if change == "none" else [5432])


@simulated
async def test_an_edited_count_ends_no_scale_to_zero_until_it_is_applied(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    await world.must("up -d --scale db=0")
    compose(world, db={"ports": ["5432:auto"], "deploy": {"replicas": 2}}, web={})
    await world.must("up -d web")
    assert running(world) == ["web"]
    assert await guarded_ports(world) == []


@pytest.mark.parametrize(
    ("settings", "lines"),
    [
        ({}, ["up -d --scale db=0", "scale db=1"]),
        ({}, ["up -d", "scale db=0", "up -d", "scale db=1"]),
        ({"deploy": {"replicas": 0}}, ["up -d", "scale db=1"]),
        ({"deploy": {"replicas": 0}}, ["up -d", "scale db=1", "down", "up -d"]),
        ({"profiles": ["local"]}, ["--profile local up -d --scale db=0", "up -d", "scale db=1"]),
        ({"profiles": ["local"]}, ["--profile local up -d", "down", "up -d", "start db"]),
    ],
)
@simulated
async def test_the_guard_follows_a_service_that_gets_tasks_by_hand(world: World, settings, lines) -> None:
    compose(world, db={"ports": ["5432:auto"], **settings}, web={})
    for line in lines:
        await world.must(line)
    assert await guarded_ports(world) == [5432]
    await world.must("scale db=0")
    assert await guarded_ports(world) == []


@pytest.mark.parametrize("is_stopped", [False, True])
@pytest.mark.parametrize("options", ["--scale db=0", ""])
@simulated
async def test_a_guard_ends_before_a_task_may_use_another_server(world: World, options, is_stopped) -> None:
    guarded_at_start = []

    async def migrate(task) -> int:
        guarded_at_start.append(read_own_ports(world.cluster_directory).find(5432) is not None)
        await trio.sleep_forever()

    world.programs["migrate.sh"] = migrate
    compose(world, db={"ports": ["5432:auto"]}, web={"command": "sh migrate.sh"})
    await world.must("up -d")
    if is_stopped:
        await world.must("down")
    db = {"ports": ["5432:auto"], "deploy": {"replicas": 1 if options else 0}}
    compose(world, db=db, web={"command": "sh migrate.sh again"})
    await world.must(f"up -d {options}")
    assert guarded_at_start == [True, False]


@simulated
async def test_a_stop_of_the_database_does_not_lift_the_guard(world: World) -> None:
    guarded_at_start = []

    async def migrate(task) -> int:
        guarded_at_start.append(read_own_ports(world.cluster_directory).find(5432) is not None)
        await trio.sleep_forever()

    world.programs["migrate.sh"] = migrate
    compose(world, db={"ports": ["5432:auto"]}, web={"command": "sh migrate.sh"}, api={"depends_on": ["db"]})
    for line in ("up -d", "stop db web api", "start web api"):
        await world.must(line)
        assert await guarded_ports(world) == [5432]
    assert guarded_at_start == [True, True]


@simulated
async def test_a_start_of_managers_and_services_starts_the_managers_first(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    for line in ("up -d --managers 3", "stop db web", "kill n2 n3", "start n2 n3 web db"):
        await world.must(line)
    assert running(world) == ["db", "web"]


@simulated
async def test_a_stopped_cluster_knows_what_was_last_scaled_to_zero(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, cache={"ports": ["6379:auto"]}, web={})
    for line in ("up -d --scale db=0", "scale db=1 cache=0", "down"):
        await world.must(line)
    assert read_manual_counts(world.cluster_directory) == {"cache": ManualCount(0, in_file=1)}


@simulated
async def test_a_scale_to_zero_that_was_never_written_lifts_no_guard(world: World, monkeypatch) -> None:
    async def fail(*arguments) -> None:
        assert await guarded_ports(world) == []
        raise CommandFailed("interrupted")

    compose(world, db={"ports": ["5432:auto"]}, web={})
    await world.must("up -d")
    monkeypatch.setattr(carry_out._Writer, "_write_services", fail)
    await world.must_fail("up -d --scale db=0")
    assert await guarded_ports(world) == [5432]


@simulated
async def test_a_service_that_other_files_lack_stays_guarded_while_it_runs(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    compose(world, "tools.yaml", tool={"ports": ["8025:auto"]})
    await world.must("up -d")
    await world.must("-f tools.yaml up -d")
    assert await guarded_ports(world) == [5432, 8025]
    await world.must("service rm db")
    assert await guarded_ports(world) == [8025]


@simulated
async def test_a_port_that_the_file_has_dropped_is_no_longer_guarded(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    await world.must("up -d")
    compose(world, db={}, web={})
    await world.must("up -d")
    assert await guarded_ports(world) == []


@simulated
async def test_a_zero_that_was_reset_does_not_make_its_port_optional(world: World) -> None:
    compose(world, db={"ports": ["5432:auto"]}, web={})
    for line in ("up -d --scale db=0", "up -d --reset db", "service rm db"):
        await world.must(line)
    assert await guarded_ports(world) == [5432]
