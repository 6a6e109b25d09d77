"""A copied or moved cluster directory keeps its data and stays separate from the original."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.ports import free_port
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = pytest.mark.cluster


@pytest.fixture
def others(cluster: RealCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A directory for copies of the cluster, which are shut down after the test."""
    place = tmp_path_factory.mktemp("others")
    yield place
    for directory in place.iterdir():
        ended(RealCluster(directory))


@pytest.mark.slow
def test_a_copy_of_a_running_cluster_becomes_a_separate_cluster_and_can_be_moved(
    cluster: RealCluster, others: Path
) -> None:
    cluster.up()
    cluster.run("kv", "put", "color", "green")
    copy = RealCluster(others / "copy")
    shutil.copytree(cluster.directory, copy.directory)
    assert "holds a copy of the cluster in" in copy.run("kv", "put", "color", "red", expect=4).stderr
    assert "it becomes a separate cluster" in copy.run("up", "-d").stdout
    assert copy.run("kv", "get", "color").stdout == "green"
    copy.run("kv", "put", "color", "blue")

    copy.run("down")
    (copy.data / "cluster.json").unlink()
    moved = RealCluster(others / "moved")
    copy.directory.rename(moved.directory)
    moved.run("up", "-d")
    assert moved.run("kv", "get", "color").stdout == "blue"
    moved.run("down", "--volumes")
    assert cluster.run("kv", "get", "color").stdout == "green"


SHOP = """
[cluster]
managers = 1
[services.db]
command = ["python", "-m", "tests.support.web_server", "$PORT", '{{.Volume "data"}}']
ports = ["${DB_PORT}:auto"]
[services.worker]
command = ["sh", "-c", "echo $$SWARMTUI_DB_ADDR >> called; echo ready; exec sleep 600"]
healthcheck = { output = "ready" }
depends_on = ["db"]
"""


@pytest.mark.slow
def test_the_tasks_of_a_copy_never_call_the_database_of_the_original(others: Path) -> None:
    shop, copy = RealCluster(others / "my shop"), RealCluster(others / "copy")
    first = free_port()
    shop.directory.mkdir()
    (shop.directory / "cluster.toml").write_text(SHOP)
    (shop.directory / ".env").write_text(f"DB_PORT={first}")
    shop.run("up", "-d")
    assert "volumes are not included" in shop.run("raft", "snapshot", "save", "backup").stderr
    (shop.directory / "called").unlink()
    shutil.copytree(shop.directory, copy.directory, ignore=shutil.ignore_patterns("port-owners"))  # it has pipes
    assert f"port {first} of db is taken by the cluster in {shop.directory}" in copy.run("up", "-d", expect=1).stderr

    second = free_port()
    (copy.directory / ".env").write_text(f"DB_PORT={second}")
    copy.run("up", "-d")
    assert (copy.directory / "called").read_text() == f"127.0.0.1:{second}\n"

    moved = RealCluster(shop.directory.rename(others / "moved"))
    moved.run("up", "-d")
    # The old host stops its tasks although its directory has moved. It names a service only if that does not exit.
    (shutdown,) = re.findall("shutting down.*every node has stopped", (moved.data / "host.log").read_text(), re.DOTALL)
    assert not re.search(r"\bworker\b", shutdown)
