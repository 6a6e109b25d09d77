"""Recovery from a permanently lost majority and from a backup, with real processes."""

import shutil

import pytest

from swarmtui.client.errors import Conflict
from swarmtui.storage.backup import check_backup
from swarmtui.storage.recovery import INDEXES_SKIPPED
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import FILE, RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def put(cluster: RealCluster, value: str) -> int:
    return cluster.ask(lambda client: client.kv.put("color", value.encode()))


def get(cluster: RealCluster) -> str:
    record = cluster.ask(lambda client: client.kv.get("color"))
    assert record is not None
    return record.value.decode()


def test_force_new_cluster_works_twice_and_removed_managers_stay_out(cluster: RealCluster):
    """In swarmkit#2670, recovery worked only once."""
    cluster.up(FILE.format(name="lost", managers=3, workers=1, web=3))
    version = put(cluster, "green")
    assert "there is a quorum" in cluster.run("swarm", "init", "--force-new-cluster", "--yes", expect=1).stderr
    cluster.run("kill", "n1", "n2")
    shutil.rmtree(cluster.data / "nodes" / "n1")
    wait_for(lambda: not cluster.status()["quorum"]["held"], "no quorum")
    unsaved = cluster.run("raft", "snapshot", "save", "left.swarm", expect=4).stderr
    assert "1 of 3 managers reachable" in unsaved
    assert "--stale" in unsaved
    saved = cluster.run("raft", "snapshot", "save", "--stale", "left.swarm")
    assert "stale: saved without a quorum; this is what n3 had applied" in saved.stderr
    assert check_backup(cluster.directory / "left.swarm").index >= version
    refused = cluster.run("swarm", "init", "--force-new-cluster", "--yes", expect=1).stderr
    assert "2 of 3 managers are recoverable (n2 can be started, n3 is running) and a quorum needs 2" in refused

    begun = cluster.run("swarm", "init", "--force-new-cluster", "--node", "n3", "--force")
    assert "n3 will become the only manager of lost" in begun.stderr
    assert begun.stdout.startswith("n3 is now the only manager")
    status = cluster.status()
    assert (status["leader"], status["quorum"]["voters"]) == ("n3", 1)
    shown = cluster.run("status").stdout
    assert ("swarmtui heal" in shown, "NOTE: n2: it was removed from the cluster" in shown) == (False, True), shown
    assert get(cluster) == "green"
    first = put(cluster, "blue")
    assert first > version + INDEXES_SKIPPED
    with pytest.raises(Conflict):
        cluster.ask(lambda client: client.kv.cas("color", version, b"old"))
    cluster.wait_running("web", 3, on={"n3", "n4"})
    # A majority of the old voters must not come back as a second cluster.
    assert "n2 is refused: it was removed from the cluster" in cluster.run("start", "n2", expect=1).stderr

    cluster.run("kill", "n3")
    cluster.run("swarm", "init", "--force-new-cluster", "--force")
    assert put(cluster, "red") > first + INDEXES_SKIPPED
    wait_for(lambda: {cluster.node(name)["status"] for name in ("n3", "n4")} == {"ready"}, "the nodes that are left")
    assert get(cluster) == "red"
    listed = cluster.run("node", "ls", "--format", "{{.Hostname}}:{{.ManagerStatus}}").stdout
    assert listed.split() == ["n1:", "n2:", "n3:Leader", "n4:"]
    cluster.run("node", "rm", "n1", "n2")
    assert [node["name"] for node in cluster.status()["nodes"]] == ["n3", "n4"]


@pytest.mark.any_user
def test_a_backup_becomes_a_new_cluster(cluster: RealCluster, tmp_path_factory: pytest.TempPathFactory):
    cluster.up(FILE.format(name="saved", managers=3, workers=0, web=2))
    version = put(cluster, "green")
    cluster.run("raft", "snapshot", "save", "my.swarm", "--node", "n2")
    put(cluster, "after the backup")
    other = RealCluster(tmp_path_factory.mktemp("restored"))
    other.environment["XDG_STATE_HOME"] = cluster.environment["XDG_STATE_HOME"]  # the same user
    backup = str(cluster.directory / "my.swarm")
    try:
        (other.directory / "cut").write_bytes((cluster.directory / "my.swarm").read_bytes()[:-1])
        cut = other.run("up", "-d", "--restore", "cut", expect=1)
        assert cut.stderr.endswith("cut is truncated or damaged: checksum mismatch\n")
        assert not other.data.exists()
        up = other.run("up", "-d", "--restore", backup)
        assert "created cluster saved: 3 managers, 0 workers, from the state of saved at index" in up.stdout
        assert other.status()["cluster"] != cluster.status()["cluster"]
        assert get(other) == "green"
        assert other.ask(lambda client: client.kv.cas("color", version, b"new")) > version + INDEXES_SKIPPED
        assert len(other.wait_running("web", 2)) == 2
    finally:
        ended(other)
