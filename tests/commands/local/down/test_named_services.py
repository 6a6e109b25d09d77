"""`down SERVICE` with processes. `tests/system/compose/test_commands.py` compares it with Compose."""

import pytest

from swarmtui.commands.local.down.named_services import only_of_services
from swarmtui.commands.local.down.plan import Volume, why_kept
from swarmtui.commands.local.down.rules import rules_of_services
from swarmtui.objects.records import Task
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText
from tests.system.virtual.world import simulated

KEYS = {"own", "shared", "idle", "manual", "named"}
PROJECT = """
services:
  db:
    command: sleep infinity
    environment:
      PATHS: '{{.Volume "own"}} {{.Volume "shared"}} {{.Volume "idle"}} {{.Volume "manual"}} {{.Volume "named"}}'
    deploy: {placement: {constraints: [node.role == worker]}}
  web: {command: sleep infinity, depends_on: [db], environment: {DATA: '{{.Volume "shared"}}'}}
  backup: {command: sleep infinity, profiles: [tools], environment: {DATA: '{{.Volume "idle"}}'}}
volumes: {named: {name: precious}}
"""


async def start(world) -> None:
    world.write("compose.yaml", PROJECT)
    await world.must("up -d --workers 1")
    await world.must("""service create --name extra -e 'DATA={{.Volume "manual"}}' -- sleep infinity""")
    await world.must("kv put key value")


def volumes(world) -> set[str]:
    return {path.name for path in (world.cluster_directory / "volumes").iterdir()}


@pytest.mark.slow
@pytest.mark.parametrize("before", ["ps", "down db", "down"])
@simulated
async def test_only_the_volumes_that_nothing_else_uses_or_protects_are_deleted(world, before):
    await start(world)
    await world.must(before)
    assert volumes(world) == KEYS
    web = world.running("web")
    result = await world.run("down db --volumes --remove-orphans")
    assert result.code == 0, result.error
    assert "kept volume shared, which another service" in result.error
    assert volumes(world) == KEYS - {"own"}
    assert not world.running("db")
    assert world.running("web") == web
    await world.must("up -d")
    assert world.running("db")
    assert "value" in await world.must("kv get key")


@pytest.mark.slow
@simulated
async def test_a_wrong_name_changes_nothing(world):
    await start(world)
    assert "no such service" in await world.must_fail("down -v db wbe")
    assert "no such service" in await world.must_fail("down -v ''")
    await world.must_fail("-p other down -v db", 4)
    assert world.running("db")
    assert volumes(world) == KEYS


@pytest.mark.slow
@simulated
async def test_a_volume_stays_while_its_task_may_run_on_a_paused_node(world):
    await start(world)
    (task,) = world.running("db")
    await world.must(f"pause {task.node}")
    await world.must("down db")
    assert "may still run" in await world.must_fail("down -v db", 4)
    assert volumes(world) == KEYS
    await world.must(f"resume {task.node}")
    await world.until(lambda: "db" not in {task.service_name for task in world.store.all(Task)}, 30, "the task's end")
    await world.must("down -v db")
    assert volumes(world) == KEYS - {"own"}


@simulated
async def test_without_a_cluster_down_succeeds(world):
    world.write("compose.yaml", PROJECT)
    for line in ("down", "down --rmi all", "down db --rmi local -v"):
        await world.must(line)


@pytest.mark.parametrize(
    ("other", "deleted"),
    [("depends_on: [db]", {"shop_data", "slot"}), ("volumes_from: [heir]", set()), ("volumes: ['alias:/a']", {"slot"})],
)
def test_a_volume_is_also_used_through_volumes_from_or_its_full_name(tmp_path, other, deleted):
    text = f"""
    services:
      db: {{image: box, volumes: ["data:/data", /anonymous]}}
      heir: {{image: box, volumes_from: [db]}}
      other: {{image: box, {other}}}
    volumes: {{data: {{}}, alias: {{external: true, name: shop_data}}}}
    """
    services = parse_project([FileText("compose.yaml", text)], environment={}, name="shop").services
    named = {name: services[name] for name in ("db", "heir")}
    rules = only_of_services(rules_of_services(services, tmp_path), named, list(services.values()), tmp_path)
    existing = (Volume(name="shop_data", engine="here", key="data"), Volume(name="slot", engine="here", service="db"))
    assert {volume.name for volume in existing if why_kept(volume, rules) is None} == deleted
