"""A manager with damaged files refuses to start, with one line of advice, while the others keep running."""

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.cluster


@pytest.mark.slow
def test_a_manager_with_a_flipped_bit_is_refused_and_can_be_replaced(cluster: RealCluster):
    cluster.up(managers=3)
    cluster.run("kv", "put", "kept", "yes")
    cluster.run("stop", "n2")
    segment = cluster.data / "nodes" / "n2" / "raft" / "00000001.log"
    data = bytearray(segment.read_bytes())
    data[100] ^= 1
    segment.write_bytes(data)

    said = cluster.run("start", "n2", expect=1).stderr
    assert len(said.splitlines()) == 1
    assert f"{segment} is damaged at byte" in said
    commands = "swarmtui node rm --force n2 && swarmtui swarm join --role manager --name n2"
    assert said.rstrip().endswith(commands)
    assert cluster.run("kv", "get", "kept").stdout.strip() == "yes"
    assert commands in cluster.run("up", "-d", expect=1).stderr

    cluster.run("node", "rm", "--force", "n2")
    cluster.run("swarm", "join", "--role", "manager", "--name", "n2")
    wait_for(lambda: cluster.node("n2")["state"] == "follower", "it to be whole again")
    assert "Traceback" not in (cluster.data / "nodes" / "n2" / "node.log").read_text()


@pytest.mark.slow
def test_an_unreadable_file_is_reported_with_advice(cluster: RealCluster):
    cluster.up(managers=3)
    cluster.run("stop", "n2")
    certificate = cluster.private / "nodes" / "n2" / "node.pem"
    certificate.unlink()
    certificate.mkdir()
    said = cluster.run("start", "n2", expect=1).stderr.strip()
    assert said == (
        f"swarmtui: n2 is refused: {certificate}: Is a directory; fix that and start it again: swarmtui start n2"
    )
    certificate.rmdir()
    cluster.run("start", "n2")
    wait_for(lambda: cluster.node("n2")["state"] == "follower", "it to follow")


@pytest.mark.slow
def test_the_errors_about_an_only_manager_name_the_command_that_recovers_it(cluster: RealCluster):
    cluster.up(managers=1)
    cluster.run("kv", "put", "kept", "yes")
    cluster.run("down")
    segment = cluster.data / "nodes" / "n1" / "raft" / "00000001.log"
    segment.write_bytes(segment.read_bytes().rstrip(b"\0")[:-5])
    for words in (("up", "-d"), ("start", "n1")):
        assert cluster.run(*words, expect=1).stderr.rstrip().endswith("swarmtui swarm init --force-new-cluster")
    cluster.run("swarm", "init", "--force-new-cluster", "--yes")
    cluster.run("up", "-d")
    assert cluster.run("kv", "get", "kept").stdout.strip() == "yes"
