"""What `up` and `stack deploy` do and say when a service is rejected, or stays stopped."""

import pytest
import trio

from tests.system.virtual.projects import compose
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

AFTER_MIGRATION = {"migrate": {"condition": "service_completed_successfully"}}
FAULTS = {
    "missing secret": {"secrets": ["password"]},
    "other mode": {"deploy": {"mode": "global"}},
    "port of another service": {"ports": ["18080:80"]},  # only the store notices this
}


def write_project(world: World, version: int, fault: dict | None = None, **more: dict) -> None:
    """`proxy` depends on `migrate` through `api`, which never changes. `report` can do without it."""
    versioned = {"environment": {"VERSION": str(version)}}
    compose(
        world,
        top={"secrets": {"password": {"file": "password.txt"}}, "configs": {"site": {"content": str(version)}}},
        migrate={"command": "true", **versioned, **(fault or {})},
        web={"depends_on": AFTER_MIGRATION, "configs": ["site"], **versioned},
        api={"depends_on": AFTER_MIGRATION},
        proxy={"depends_on": ["api"], **versioned},
        report={"depends_on": {"migrate": {"condition": "service_started", "required": False}}, **versioned},
        other=versioned,
        **more,
    )


def started_in(world: World, version: int) -> set[str]:
    tasks = (task for task in world.tasks if task.environment.get("VERSION") == str(version))
    return {task.service.removeprefix("shop_") for task in tasks}


@pytest.mark.parametrize(
    ("fault", "line", "is_down"),
    [
        *((fault, "up -d", False) for fault in FAULTS),
        ("missing secret", "up -d", True),
        ("port of another service", "stack deploy --detach=false -c compose.yaml shop", False),
    ],
)
@simulated
async def test_the_dependents_of_a_rejected_service_keep_their_version(world, fault, line, is_down):
    if line.startswith("stack"):
        world.write("cluster.toml", "[cluster]\nmanagers = 1\n")
        await world.must("up -d")
    write_project(world, 1)
    await world.must(line)
    await world.must("service create -d --name holder --replicas 0 --publish 18080:80 -- sleep infinity")
    if is_down:
        await world.must("down")
    first = [task for task in world.running() if task.service.endswith(("web", "proxy"))]

    write_project(world, 2, FAULTS[fault], new={"depends_on": AFTER_MIGRATION, "environment": {"VERSION": "2"}})
    result = await world.run(line)
    await trio.sleep(20)
    assert result.code == 1
    assert started_in(world, 2) == {"report", "other"}
    assert all(task.process.is_alive for task in first)
    assert {"web", "api", "proxy"} <= {task.service.removeprefix("shop_") for task in world.running()}
    said = result.error.replace("shop_", "")
    assert all(f"{name}: not applied, because it depends on migrate" in said for name in ("web", "proxy", "new"))
    assert "api: not applied" not in said
    assert "migrate: completed" not in said

    write_project(world, 2, new={"depends_on": AFTER_MIGRATION, "environment": {"VERSION": "2"}})
    await world.must(line)
    assert started_in(world, 2) == {"migrate", "web", "proxy", "report", "other", "new"}


@simulated
async def test_a_dependent_of_a_rejected_service_can_still_be_scaled_and_recreated(world):
    write_project(world, 1)
    await world.must("up -d --managers 1")
    (first,) = world.running("web")
    write_project(world, 1, FAULTS["missing secret"])
    assert "web: not applied" not in await world.must_fail("up -d --force-recreate --scale web=2")
    assert len(world.running("web")) == 2
    assert not first.process.is_alive


@pytest.mark.parametrize(
    ("keys", "before", "said", "started"),
    [
        ({}, "stop web", "started web", ["db", "web"]),
        ({"command": "true"}, "stop web", "started web", ["db", "web"]),
        ({}, "scale web=0", "web has no replicas to replace", ["db"]),
    ],
)
@simulated
async def test_force_recreate_says_whether_a_service_without_tasks_got_new_ones(world, keys, before, said, started):
    compose(world, web=keys, db={})
    await world.must("up -d --managers 1")
    await world.must(before)
    lines = (await world.must("up -d --force-recreate")).splitlines()
    assert sorted(task.service for task in world.tasks[2:]) == started
    assert "recreated db" in lines
    assert [line for line in lines if "web" in line and not line.startswith("web:")] == [said]
