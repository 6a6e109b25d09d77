"""After `up`, no process runs or starts with an old value from `.env` or an earlier shell."""

import pytest
import trio

from tests.system.virtual.projects import compose, running, warnings_of
from tests.system.virtual.world import World, simulated

AFTER_MIGRATION = {"migrate": {"condition": "service_completed_successfully"}}


def values(world: World, name: str = "DB") -> dict[str, str | None]:
    """Return the variable of each service's latest process."""
    return {task.service: task.environment.get(name) for task in world.tasks}


def stops_slowly(world: World, *services: str) -> None:
    for task in world.running():
        task.ignores_signals = task.service in services


@simulated
async def test_up_restarts_the_processes_that_differ_and_names_no_value(world: World) -> None:
    compose(world, web={}, own={"environment": {"DB": "own"}})
    world.write(".env", "DB=staging")
    await world.must("up -d")
    world.write(".env", "DB=local")
    said = await world.must("up -d")
    assert "restarted web: its variables have changed (DB)" in said
    assert "local" not in said
    assert values(world) == {"web": "local", "own": "own"}
    assert len(world.tasks) == 3


@simulated
async def test_a_migration_and_later_tasks_get_the_shell_of_the_latest_up(world: World) -> None:
    compose(world, migrate={"command": "true"}, web={"depends_on": AFTER_MIGRATION, "restart": "always"})
    await world.must("up -d", environment={"DB": "staging"})
    await world.must("up -d", environment={"DB": "local"})
    assert values(world) == {"migrate": "local", "web": "local"}
    await world.must("run web true", environment={"DB": "other"})
    await world.must("restart web")
    assert values(world)["web"] == "local"
    await world.must("up -d")
    assert values(world) == {"migrate": None, "web": None}


@simulated
async def test_callers_stop_before_their_database(world: World) -> None:
    web = {"depends_on": ["api"], "environment": {"DB": "own"}}
    compose(world, db={}, api={"depends_on": ["db"]}, web=web)
    await world.must("up -d", environment={"DB": "a"})
    old = {task.service: task for task in world.running()}
    stops_slowly(world, "web", "api")
    said = await world.must("up -d", environment={"DB": "b"})
    assert old["web"].ended_at < old["api"].ended_at < old["db"].ended_at
    assert [task.service for task in world.tasks[3:]] == ["db", "api", "web"]
    assert "restarted api: its variables have changed (DB)" in said
    assert "restarted web: it depends on api, which restarts" in said


@simulated
async def test_all_lines_of_a_procfile_stop_before_any_starts(world: World) -> None:
    world.write("Procfile", "db: sleep infinity\nworker: sleep infinity")
    await world.must("up -d", environment={"DB": "a"})
    old = world.running()
    stops_slowly(world, "worker")
    await world.must("up -d", environment={"DB": "b"})
    assert max(task.ended_at for task in old) < min(task.started_at for task in world.running())
    assert values(world) == {"db": "b", "worker": "b"}


@simulated
async def test_the_next_up_finishes_one_that_was_killed_between_stop_and_start(world: World) -> None:
    compose(world, db={}, web={"depends_on": ["db"]})
    await world.must("up -d", environment={"DB": "a"})
    await world.run("up -d", environment={"DB": "b"}, kill_after_writes=1)
    await trio.sleep(1)
    await world.must("up -d", environment={"DB": "b"})
    assert running(world) == ["db", "web"]
    assert values(world) == {"db": "b", "web": "b"}


@simulated
async def test_up_of_one_service_leaves_the_others_and_a_running_job(world: World) -> None:
    compose(world, web={}, other={}, job={"deploy": {"mode": "replicated-job"}})
    await world.must("up -d", environment={"DB": "a"})
    await world.must("up -d web job", environment={"DB": "b"})
    assert values(world) == {"web": "b", "other": "a", "job": "a"}
    await world.must("up -d", environment={"DB": "b"})
    assert values(world) == {"web": "b", "other": "b", "job": "a"}


@simulated
async def test_another_terminal_and_a_comment_restart_nothing(world: World) -> None:
    compose(world, db={})
    world.write(".env", "DB=a")
    await world.must("up -d", environment={"TERM": "xterm"})
    world.write(".env", '# a comment\nDB="a"')
    await world.must("up -d", environment={"PAGER": "cat", "CLAUDECODE": "1", "MAKELEVEL": "1", "DB": "ignored"})
    assert len(world.tasks) == 1


@pytest.mark.parametrize("line", ["up -d", "run web true"])
@simulated
async def test_a_variable_that_dot_env_overrides_is_named(world: World, line: str) -> None:
    compose(world, web={"environment": {"OWN": "1"}})
    world.write(".env", "DB=a\nSAME=a\nOWN=a\nFOLLOWS=${FOLLOWS:-a}")
    shell = {"DB": "b", "SAME": "a", "OWN": "b", "FOLLOWS": "b"}
    assert ".env overrides this shell's DB;" in await warnings_of(world, line, environment=shell)


@simulated
async def test_the_shell_is_kept_outside_the_project_until_down_and_without_secrets(world: World) -> None:
    secrets = {"token": {"environment": "TOKEN"}, "password": {"environment": "PASSWORD"}}
    compose(world, top={"secrets": secrets}, web={"secrets": ["token", "password"]})
    world.write(".env", "URL=db://${PASSWORD}")
    shell = {"TOKEN": "hidden-token", "PASSWORD": "in-url", "KEY": "made-up-key"}
    for _ in range(2):
        await world.must("up -d", environment=shell)
    assert [task.environment["URL"] for task in world.tasks] == ["db://in-url"]
    (saved,) = (path for path in world.root.rglob("*") if path.is_file() and b"made-up-key" in path.read_bytes())
    assert saved.parent == world.root / "swarmtui"
    assert saved.stat().st_mode & 0o777 == 0o600
    assert "hidden-token" not in saved.read_text()
    await world.must("down")
    assert not saved.exists()


@simulated
async def test_another_path_restarts_only_a_process_whose_program_changes_and_run_uses_it(world: World) -> None:
    (world.root / "venv").mkdir()
    (world.root / "venv/app").touch(mode=0o755)
    (world.root / "app").touch(mode=0o755)
    world.programs["app"] = world.programs["sleep"]
    compose(world, web={"command": "app infinity"}, other={})
    await world.must("up -d", environment={"PATH": f"{world.root}:/bin"})
    active = {"PATH": f"{world.root}/venv:{world.root}:/bin"}

    async def has_active_path(task) -> int:
        return 0 if task.environment["PATH"].startswith(active["PATH"]) else 1

    world.programs["true"] = has_active_path
    await world.must("run web true", environment=active)
    said = await world.must("up -d", environment=active)
    assert f"restarted web: its command now resolves to {world.root}/venv/app" in said
    await world.must("up -d", environment=active)
    assert [task.service for task in world.tasks[2:]] == ["web"]
