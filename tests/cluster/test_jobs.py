"""Jobs of real processes continue across a leader failure and across `down`."""

from __future__ import annotations

import json

import pytest

from tests.cluster.conftest import RealCluster
from tests.waiting import wait_for

pytestmark = pytest.mark.cluster

FILE = """
[cluster]
managers = 3
workers = 1

[services.batch]
command = ["sh", "-c", "echo {{.Task.Slot}} >> begun; until test -e go; do sleep 0.05; done"]
max_concurrent = 2
deploy = { mode = "replicated-job", replicas = 5, placement.constraints = ["node.role == worker"] }

[services.tick]
command = ["sh", "-c", "echo tick >> ticks"]
schedule = "* * * * * *"
"""


def lines(cluster: RealCluster, name: str) -> list[str]:
    path = cluster.directory / name
    return sorted(path.read_text().split()) if path.exists() else []


def job_status(cluster: RealCluster, name: str):
    return cluster.ask(lambda client: client.services.inspect(name)).job_status


def replicas(cluster: RealCluster) -> dict[str, str]:
    return {row["Name"]: row["Replicas"] for row in cluster.run("service", "ls", "--format", "json").json}


@pytest.mark.slow
def test_the_next_leader_finishes_the_run_and_keeps_the_schedule(cluster: RealCluster):
    assert "tick runs next at" in cluster.up(FILE).stderr
    wait_for("the first two", lambda: lines(cluster, "begun") == ["1", "2"])
    cluster.run("kill", "-y", "leader")
    runs = job_status(cluster, "tick").iteration
    (cluster.directory / "go").touch()
    wait_for("the end of the run", lambda: job_status(cluster, "batch").ended_at)
    assert lines(cluster, "begun") == ["1", "2", "3", "4", "5"]
    assert replicas(cluster)["batch"] == "0/2 (5/5 completed)"
    wait_for("a run under the next leader", lambda: job_status(cluster, "tick").iteration > runs)


@pytest.mark.slow
def test_a_job_that_up_has_left_out_runs_at_the_next_up_and_a_scheduled_one_at_its_time(cluster: RealCluster):
    cluster.up(FILE.replace("* * * * * *", "0 0 29 2 *"))
    wait_for("the first two", lambda: lines(cluster, "begun") == ["1", "2"])
    cluster.run("down")
    (cluster.directory / "go").touch()
    cluster.run("up", "-d", "tick")
    assert lines(cluster, "begun") == ["1", "2"]
    cluster.run("down")
    cluster.run("up", "-d", "batch")
    wait_for("the end of the run", lambda: replicas(cluster)["batch"] == "0/2 (5/5 completed)")
    cluster.run("up", "-d")
    assert replicas(cluster)["tick"] != "stopped"
    assert lines(cluster, "ticks") == []


@pytest.mark.slow
def test_a_run_goes_on_after_down_and_commands_wait_for_its_end(cluster: RealCluster):
    cluster.up(FILE.replace("* * * * * *", "0 0 29 2 *"))
    cluster.wait_running("batch", 2)
    assert replicas(cluster)["batch"] == "2/2 (0/5 completed)"
    cluster.run("down")
    (cluster.directory / "go").touch()
    cluster.run("up", "-d")
    wait_for("the end of the run", lambda: job_status(cluster, "batch").ended_at)
    assert (lines(cluster, "begun"), lines(cluster, "ticks")) == (["1", "1", "2", "2", "3", "4", "5"], [])

    cluster.run("start", "tick")
    cluster.run("stop", "tick")
    cluster.run("start", "tick")
    cluster.run("service", "update", "--env-add", "A=b", "tick")
    cluster.run("up", "-d")
    assert lines(cluster, "ticks") == ["tick"]
    assert json.loads(cluster.run("service", "inspect", "batch").stdout)[0]["JobStatus"]["JobIteration"] == {"Index": 2}

    create = ("service", "create", "--mode", "global-job")
    cluster.run(*create, "--name", "all", "--", "sh", "-c", "echo $SWARMTUI_NODE >> nodes")
    assert lines(cluster, "nodes") == ["n1", "n2", "n3", "n4"]
    failed = cluster.run(*create, "--name", "bad", "--restart-max-attempts", "1", "--", "false", expect=1)
    assert "bad: 0/4 completed, 4 failed" in failed.stderr
    assert "bad FAILED" in cluster.run("status").stdout
    assert "is crashing" in cluster.run(*create, "--restart-delay", "0s", "--", "false", expect=1).stderr
    assert (
        "no suitable node, so no task ran"
        in cluster.run(*create, "--constraint", "node.labels.a==b", "--", "true", expect=1).stderr
    )
