"""A cluster of five managers that loses its quorum."""

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]


def test_without_a_quorum_nothing_is_scheduled_and_running_tasks_go_on(healed: RealCluster):
    before = healed.wait_running("web", 7)
    leader = healed.leader()
    followers = wait_for(lambda: len(names := healed.followers()) == 4 and names, "four followers")
    gone = [leader, *followers[:2]]
    healed.run("kill", *gone[1:])  # followers first, or they could elect a leader that accepts a write
    healed.run("kill", leader)
    healed.wait_leaderless(*followers[2:])

    refused = healed.run("service", "scale", "web=9", expect=4)
    assert "2 of 5" in refused.stderr
    assert "3" in refused.stderr
    assert len(refused.stderr.strip().splitlines()) == 1

    shown = healed.run("service", "ls", "--format", "json")
    assert shown.json[0]["Replicas"].endswith("/7")
    assert shown.json[0]["Stale"] is True
    assert "stale" in shown.stderr
    assert healed.run("kv", "get", "x", expect=None).returncode in (1, 4)

    living = {name: task for name, task in before.items() if task.node not in gone}
    now = {name: task.pid for name, task in healed.running("web").items() if name in living}
    assert now == {name: task.pid for name, task in living.items()}, "a task of a living node was touched"

    healed.run("start", gone[1])
    wait_for(lambda: healed.status()["leader"], "a leader again")
    healed.run("service", "scale", "-d", "web=8")
    healed.run("service", "scale", "-d", "web=7")
