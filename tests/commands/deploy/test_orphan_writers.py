"""A renamed service does not start on the data that its old self writes to."""

from __future__ import annotations

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.records import Service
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
    with pytest.raises(CommandFailed, match=r"shop_db is not in the file, but still writes to .*data.* add --prune"):
        await deploy("stack deploy -d shop", "postgres", keys)
    assert [one.name for one in cluster.store.all(Service)] == ["shop_db"]


@pytest.mark.parametrize(
    ("keys", "allowed"),
    [
        (PROCESS, "data"),
        ("image: box, volumes: ['./data:/data']", "./data"),
        ("image: box, volumes: ['data:/data:ro', '/cache', '.:/app']", ""),
    ],
)
async def test_shared_data_may_have_a_second_user(deploy, keys, allowed):
    await deploy("stack deploy -d shop", "db", keys)
    assert await deploy("stack deploy -d shop", "postgres", keys, allowed) == ["shop_db", "shop_postgres"]


async def test_a_stopped_old_self_does_not_start_with_all_services(deploy, run_command):
    await deploy("stack deploy -d shop", "db", PROCESS)
    await run_command("stop")
    assert await deploy("stack deploy -d shop", "postgres", PROCESS) == ["shop_postgres"]
    assert await deploy("start", "postgres", PROCESS) == ["shop_postgres"]
