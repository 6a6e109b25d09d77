"""A typical session with the demo cluster on the macOS code path: directly on a Mac, simulated on Linux."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import psutil
import pytest

from swarmtui.inspection.port_lookup import find_port_holder
from swarmtui.platforms import IS_MACOS
from tests.console.support.real_terminal import on_terminal
from tests.platforms.as_macos import ROOT, can_isolate, run_pytest
from tests.support.command_lines import command_lines
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended, is_alive, is_whole

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

# Its task leaves two orphans: one with a child, one without the task's mark.
NEIGHBOR = """
[cluster]
name = "neighbor"
managers = 1
[services.helpers]
command = ["sh", "-c", "(sh -c 'sleep 4242; true' &); (env -i /bin/sleep 4242 &); exec sleep 4242"]
environment = {SYSTEM = "{{.Node.Platform.OS}}"}
deploy.restart_policy.delay = "0s"
"""


@pytest.fixture
def clusters(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[RealCluster]]:
    both = [RealCluster(tmp_path_factory.mktemp(name)) for name in ("demo", "neighbor")]
    for cluster in both:
        del cluster.environment["SWARMTUI_WARM"]  # every command starts as it does for a user
    yield both
    for cluster in both:
        ended(cluster)


def three_sleepers() -> list[psutil.Process]:
    found = [process for process, words in command_lines() if words[1:] == ["4242"]]
    return found if len(found) == 3 else []


def wait_for_host_exit(processes: list[psutil.Process]) -> None:
    assert processes
    wait_for(lambda: not any(map(is_alive, processes)), f"the exit of {processes}")


def page() -> bytes:
    with build_opener(ProxyHandler({})).open("http://127.0.0.1:8080", timeout=30) as answer:
        return answer.read()


@pytest.mark.skipif(not IS_MACOS, reason="runs inside the next test")
def test_day(clusters: list[RealCluster]) -> None:
    demo, neighbor = clusters
    neighbor.up(NEIGHBOR)
    assert neighbor.run("exec", "helpers", "printenv", "SYSTEM").stdout == "darwin\n"
    sleepers = wait_for(three_sleepers, "the neighbor's processes")

    (demo.directory / "cluster.toml").write_text((ROOT / "cluster.toml").read_text())
    demo.run("up", "-d", "--wait-timeout", "3m", timeout_s=240)  # seven fresh interpreters are slow on a busy machine
    with on_terminal(demo, "up", 160, 45) as terminal:
        wait_for(lambda: "5 of 5 managers up" in terminal.read(), "the console", 120)
        terminal.type("", "5/5")
        assert page().startswith(b"web.")

        leader = demo.leader()
        agents = demo.wait_running("agent", 7).values()
        doomed = [psutil.Process(task.pid) for task in agents if task.node == leader]
        terminal.type(f":kill {leader}\r", "killed")
        wait_for_host_exit(doomed)
        wait_for(lambda: demo.leader() != leader, "another leader")
        demo.wait_running("web", 5, on={task.node for task in agents} - {leader})
        assert page().startswith(b"web.")
        demo.run("heal")
        terminal.type("", "5 of 5 managers up")
    wait_for(lambda: is_whole(demo), "a whole cluster")

    assert find_port_holder(8080).cluster == demo.data
    assert "ticker.1@" in demo.run("logs", "ticker").stdout
    assert demo.run("exec", "web.1", "sh", "-c", "echo $SWARMTUI_SERVICE; exit 3", expect=3).stdout == "web\n"
    demo.run("pause", "n7")
    everything = demo.everything()
    demo.run("down")
    wait_for_host_exit(everything)
    assert not demo.last_words()
    assert all(map(is_alive, sleepers))

    psutil.Process(neighbor.running("helpers")["helpers.1"].pid).kill()
    wait_for_host_exit(sleepers)
    sleepers = wait_for(three_sleepers, "the restarted task")
    assert "still holds" not in neighbor.run("ps", "-a", "--no-trunc").stdout
    neighbor.run("kill", "n1")
    wait_for_host_exit(sleepers)


@pytest.mark.skipif(sys.platform != "linux", reason="the simulation needs Linux")
def test_day_on_simulated_macos(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    if os.environ.get("CI") != "true" and not can_isolate():
        pytest.skip("needs unshare, ip and permission to create namespaces")
    assert run_pytest(tmp_path, "-m", "slow", f"{Path(__file__).relative_to(ROOT)}::test_day") == 0
    assert "1 passed" in capfd.readouterr().out
