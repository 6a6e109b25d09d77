"""A renamed service does not start on the data that its old self writes to."""

import pytest
import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.datadir.layout import Layout
from swarmtui.objects.operations import Advance, Remove
from swarmtui.objects.records import Service, TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Power
from tests.commands.fakes import FakeCluster

PROCESS = "command: [db, '{{.Volume \"data\"}}']"


@pytest.fixture
def deploy(run_command, cluster, tmp_path, autojump_clock):
    """Return a function that applies a file with one service, and returns the services that are not stopped."""
    cluster.play = FakeCluster.run_services

    async def run(line: str, name: str, keys: str, allowed: str = "") -> list[str]:
        text = f"services: {{{name}: {{{keys}}}}}\nvolumes: {{data: }}\nx-swarmtui: {{allow_volumes: [{allowed}]}}"
        (tmp_path / "compose.yaml").write_text(text)
        await run_command(line)
        return sorted(one.name for one in cluster.store.all(Service) if not one.stopped)

    return run


@pytest.mark.parametrize(
    "keys", [PROCESS, "image: box, volumes: ['data:/data']", "image: box, volumes: ['./data:/data']"]
)
async def test_a_second_writer_is_refused(deploy, cluster, keys):
    await deploy("stack deploy -d shop", "db", keys)
    with pytest.raises(CommandFailed, match=r"shop_db is not in the file, but still writes to .*data.* stop shop_db"):
        await deploy("stack deploy -d shop", "postgres", keys)
    assert [one.name for one in cluster.store.all(Service)] == ["shop_db"]


@pytest.mark.parametrize(
    ("keys", "allowed"),
    [
        (PROCESS, "data"),
        ("image: box, volumes: ['./logs:/app/logs', 'data:/root/.cache']", ""),
        ("image: box, volumes: ['./data:/data']", "./data"),
        ("image: box, volumes: ['data:/data:ro', '/cache', '.:/app']", ""),
    ],
)
async def test_shared_data_may_have_a_second_user(deploy, keys, allowed):
    await deploy("stack deploy -d shop", "db", keys)
    assert await deploy("stack deploy -d shop", "postgres", keys, allowed) == ["shop_db", "shop_postgres"]


async def test_start_skips_a_stopped_service_whose_data_a_renamed_one_uses(deploy, run_command):
    await deploy("stack deploy -d shop", "db", PROCESS)
    await run_command("stop")
    assert await deploy("stack deploy -d shop", "postgres", PROCESS) == ["shop_postgres"]
    assert await deploy("start", "postgres", PROCESS) == ["shop_postgres"]


@pytest.mark.parametrize(
    ("old", "new", "allowed"),
    [
        (PROCESS.replace("data", "pg-data"), "command: [db, $$SWARMTUI_VOLUME_PG_DATA]", "pg-data"),
        ("command: [db, $$SWARMTUI_VOLUME_PG_DATA]", PROCESS.replace("data", "pg-data"), "pg-data"),
        (PROCESS.replace("data", "Data"), "command: [db, $$SWARMTUI_VOLUME_DATA]", "Data"),
        ("image: box, volumes: ['./data:/data']", "image: box, volumes: ['./old/../data/:/data']", "./data"),
    ],
)
async def test_shared_data_is_recognised_in_another_spelling(deploy, old, new, allowed):
    await deploy("stack deploy -d shop", "db", old)
    with pytest.raises(CommandFailed, match="shop_db is not in the file, but still writes to"):
        await deploy("stack deploy -d shop", "postgres", new)
    assert await deploy("stack deploy -d shop", "postgres", new, allowed) == ["shop_db", "shop_postgres"]


@pytest.mark.parametrize("keys", [PROCESS, "image: box, volumes: ['./data:/data']"])
@pytest.mark.parametrize("first", ["", "stop shop_db", "service rm shop_db"])
async def test_an_old_task_on_a_node_that_is_cut_off_still_writes(
    deploy, run_command, cluster, keys, first, autojump_clock
):
    await deploy("stack deploy -d shop", "db", keys)
    (task,) = cluster.store.tasks()
    cluster.play = lambda cluster: None
    cluster.turn_off("n1")
    cluster.host.powers["n1"] = (Power.RUNNING, "")
    cluster.write(Advance(task.id, task.status, TaskState.SHUTDOWN))
    if first:
        await run_command(first)
    for option in ("", "--prune") if first else ("--prune",):
        with pytest.raises(CommandFailed, match=r"the old shop_db.1 on n1 may still write .*: swarmtui kill n1"):
            await deploy(f"stack deploy -d {option} shop", "postgres", keys)
    assert await deploy("stack deploy -d blog", "postgres", PROCESS) == ["blog_postgres"] + ["shop_db"] * (not first)
    if first:
        cluster.turn_off("n1")
    else:  # `up` starts a killed node again, which is then still cut off
        directory = TaskDirectory(Layout(cluster.directory).node("n1").tasks, task.id)
        directory.tasks.mkdir(parents=True)
        directory.save_status(TaskStatus(TaskState.FAILED))
    assert "shop_postgres" in await deploy("stack deploy -d shop", "postgres", keys)


async def test_a_pruned_service_stops_before_its_renamed_successor_is_created(deploy, cluster, autojump_clock):
    await deploy("stack deploy -d shop", "db", PROCESS)
    (task,) = cluster.store.tasks()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(deploy, "stack deploy -d --prune shop", "postgres", PROCESS)
        await trio.sleep(5)
        assert not cluster.store.all(Service)
        cluster.write(Remove("task", task.id))
    assert [one.name for one in cluster.store.all(Service)] == ["shop_postgres"]
