"""Commands do not apply a project's files to a temporary cluster, because they lead to the development cluster."""

import attrs
import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.records import Service
from tests.commands.fakes import FakeCluster

PROCESS = "services: {seed: {command: seed}}"
NAMED_VOLUME = "services: {seed: {image: db, volumes: ['data:/data']}}\nvolumes: {data: {name: shop}}"
NAMED_NETWORK = "services: {seed: {image: db}}\nnetworks: {default: {name: shop}}"


@pytest.fixture
def temporary(cluster: FakeCluster, tmp_path) -> FakeCluster:
    cluster.play = FakeCluster.run_services
    cluster.manifest = attrs.evolve(
        cluster.manifest, name="shop-test", base_directory=str(tmp_path), cluster_file="compose.yaml"
    )
    cluster.directory.mkdir(exist_ok=True)
    (cluster.directory / "cluster.json").touch()
    return cluster


@pytest.mark.parametrize(
    ("line", "file"),
    [
        ("run seed", PROCESS),
        ("up -d", PROCESS),
        ("stack deploy -d", PROCESS),
        ("stack deploy -d more", NAMED_VOLUME),
        ("stack deploy -d more", NAMED_NETWORK),
    ],
)
async def test_a_temporary_cluster_refuses_project_files(run_command, temporary, tmp_path, line, file):
    (tmp_path / "compose.yaml").write_text(file)
    with pytest.raises(CommandFailed, match="shop-test is a temporary cluster"):
        await run_command(f"--cluster shop-test {line}")
    assert not any(temporary.store.by_name(Service, name) for name in ("seed", "more_seed"))


@pytest.mark.parametrize("file", [PROCESS, NAMED_VOLUME.replace("name: shop", "")])
async def test_a_stack_that_shares_nothing_is_deployed(run_command, temporary, tmp_path, file):
    (tmp_path / "compose.yaml").write_text(file)
    await run_command("--cluster shop-test stack deploy -d more")
    assert temporary.store.by_name(Service, "more_seed")
