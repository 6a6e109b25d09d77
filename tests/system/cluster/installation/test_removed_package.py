"""A running cluster keeps working after its package is removed, as by `pip install -U` or `uv sync`."""

import os
from pathlib import Path

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import FILE, RealCluster

pytestmark = pytest.mark.cluster

REMOVED = Path(__file__).with_name("removed")


@pytest.mark.slow
def test_a_running_cluster_works_after_its_package_is_removed(cluster: RealCluster):
    own, gone = dict(cluster.environment), cluster.directory / "removed.txt"
    path = os.pathsep.join((str(REMOVED), own["PYTHONPATH"]))
    cluster.environment |= {"PYTHONPATH": path, "SWARMTUI_REMOVED": str(gone)}
    cluster.up(FILE.format(name="test", managers=3, workers=1, web=3))
    cluster.environment = own  # later commands have the package
    log = cluster.data / "host.log"
    wait_for(lambda: "the package may be replaced" in log.read_text(), "the host to have all in memory")
    gone.touch()

    cluster.run("kill", "leader")
    cluster.run("heal")
    cluster.run("restart", "n2")
    cluster.run("raft", "snapshot")
    cluster.run("node", "promote", "n4")
    wait_for(lambda: cluster.status()["quorum"]["voters"] == 4, "a fourth voter")
    cluster.run("node", "demote", "n1")
    cluster.run("swarm", "join", "--role", "worker", "--name", "n5")
    cluster.run("partition", "n2")
    cluster.run("heal")
    cluster.run("service", "scale", "web=8")
    cluster.wait_running("web", 8)
    cluster.run("restart", "n3")
    cluster.run("node", "rm", "--force", "n5")
    cluster.run("down")
    assert gone.read_text() == ""
    assert "failed, retrying" not in log.read_text()
