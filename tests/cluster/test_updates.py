"""A failing update of real processes, with the leader killed in the middle."""

import json

import pytest

from tests.cluster.conftest import RealCluster
from tests.waiting import wait_for

pytestmark = pytest.mark.cluster

GOOD = "import time; time.sleep(3600)"
BAD = "import sys, time; time.sleep(0.3); sys.exit('cannot find the database')"
POLICY = ("--update-failure-action", "rollback", "--update-max-failure-ratio", "0.5", "--update-delay", "3s")


@pytest.mark.slow
def test_the_next_leader_keeps_the_failure_count_and_rolls_back(cluster: RealCluster):
    """One failure in three is allowed. The leader dies after the first, and its successor rolls back at the second."""
    cluster.up(managers=3, workers=1)
    where = ("--constraint", "node.role==worker")
    cluster.run("service", "create", "--name", "shop", "--replicas", "3", *where, *POLICY, "--", "python", "-c", GOOD)
    before = cluster.wait_running("shop", 3)
    cluster.run("service", "update", "-d", "shop", "--", "python", "-c", BAD)
    wait_for("the first failure", lambda: any("database" in task["Error"] for task in cluster.tasks("shop")))
    leader = cluster.leader()
    cluster.run("kill", "-y", leader)

    def update() -> dict[str, str]:
        return json.loads(cluster.run("service", "inspect", "shop").stdout)[0].get("UpdateStatus", {})

    status = wait_for("the way back", lambda: (now := update()).get("State") == "rollback_completed" and now)
    assert "cannot find the database" in status["Message"]
    after = cluster.wait_running("shop", 3)
    assert len({task.id for task in before.values()} & {task.id for task in after.values()}) == 1
    failed = {task["Name"].rpartition(".")[0] for task in cluster.tasks("shop") if "database" in task["Error"]}
    assert failed == {"shop.1", "shop.2"}
    cluster.run("start", leader)
    cluster.run("service", "rm", "shop")
