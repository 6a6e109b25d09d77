"""A cluster survives a power failure, a lost manager directory and a suspended machine."""

import random
import shutil
import signal

import psutil
import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import FILE, RealCluster, is_whole

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.mark.any_user
def test_after_a_power_cut_the_same_cluster_is_back_with_every_acknowledged_write(cluster: RealCluster):
    cluster.up(FILE.format(name="cut", managers=3, workers=1, web=4))
    before = cluster.status()
    cluster.wait_running("web", 4)
    cluster.write_many([(f"key-{number}", str(number)) for number in range(30)])
    cluster.kill_everything()

    cluster.run("up", "-d")
    after = cluster.status()
    assert after["cluster"] == before["cluster"]
    assert {node["id"] for node in after["nodes"]} == {node["id"] for node in before["nodes"]}
    keys = {entry["key"]: entry["value"] for entry in cluster.run("kv", "ls", "--format", "json").json}
    assert keys == {f"key-{number}": str(number) for number in range(30)}
    cluster.wait_running("web", 4)


def test_a_manager_whose_directory_is_gone_is_refused_and_the_others_start(cluster: RealCluster):
    cluster.up(managers=3)
    cluster.run("kv", "put", "kept", "yes")
    cluster.kill_everything()
    shutil.rmtree(cluster.data / "nodes" / "n2")

    cluster.run("up", "-d", "--wait-timeout", "15s", expect=None)
    wait_for(lambda: cluster.status()["leader"], "a leader of two")
    assert cluster.run("kv", "get", "kept").stdout.strip() == "yes"
    report = cluster.ask(lambda connected: connected.host.report())
    lost = next(node for node in report.nodes if node.name == "n2")
    assert str(lost.power) == "refused"
    assert "join" in lost.text
    assert not (cluster.data / "nodes" / "n2" / "raft").exists()


def test_killing_the_host_acts_like_a_power_cut(cluster: RealCluster):
    cluster.up(FILE.format(name="host", managers=3, workers=1, web=4))
    psutil.Process(cluster.host_pid()).send_signal(signal.SIGKILL)
    wait_for(lambda: not cluster.everything(), "nothing left running")
    assert "up" in cluster.run("status", expect=4).stderr


@pytest.mark.release
def test_a_machine_that_slept_restarts_no_task_and_holds_at_most_one_election(cluster: RealCluster):
    cluster.up(FILE.format(name="sleep", managers=3, workers=1, web=4))
    pids = {name: task.pid for name, task in cluster.wait_running("web", 4).items()}
    term = cluster.status()["term"]
    processes = cluster.everything()
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    stopped = wait_for(lambda: all(one.status() == psutil.STATUS_STOPPED for one in processes), "all stopped")
    assert stopped
    slept_s = 8.0  # three times the node timeout, the profile's longest
    _let_time_pass(slept_s)
    random.Random(slept_s).shuffle(processes)
    for process in processes:
        process.send_signal(signal.SIGCONT)
    wait_for(lambda: is_whole(cluster), "a whole cluster")
    assert cluster.status()["term"] <= term + 1
    assert {name: task.pid for name, task in cluster.wait_running("web", 4).items()} == pids


def _let_time_pass(seconds: float) -> None:
    """Sleep for the time that the machine is suspended."""
    psutil.cpu_percent(interval=seconds)


def test_a_killed_leader_is_replaced_even_while_the_host_is_stopped(cluster: RealCluster):
    cluster.up(FILE.format(name="stopped", managers=3, workers=1, web=4))
    before = cluster.wait_running("web", 4)
    leader = cluster.leader()
    host = psutil.Process(cluster.host_pid())
    host.send_signal(signal.SIGSTOP)
    assert "HOST SILENT" in cluster.run("status").stdout
    psutil.Process(cluster.node(leader)["pid"]).send_signal(signal.SIGKILL)
    wait_for(lambda: cluster.status()["leader"] not in (leader, None), "another leader")
    others = {node["name"] for node in cluster.status()["nodes"]} - {leader}
    after = cluster.wait_running("web", 4, on=others)
    kept = {name: task.pid for name, task in before.items() if task.node != leader}
    assert {name: after[name].pid for name in kept} == kept
    host.send_signal(signal.SIGCONT)


def test_a_task_that_another_program_has_stopped_is_a_problem_until_it_is_resumed(cluster: RealCluster):
    cluster.up(FILE.format(name="frozen", managers=1, workers=0, web=1))
    (task,) = cluster.wait_running("web", 1).values()
    psutil.Process(task.pid).suspend()
    wait_for(lambda: "web PAUSED" in cluster.run("status").stdout, "the pause")
    assert "not healthy (web PAUSED)" in cluster.run("up", "-d").stdout
    cluster.run("resume", "web")
    wait_for(lambda: "HEALTHY" in cluster.run("status").stdout, "its end")
