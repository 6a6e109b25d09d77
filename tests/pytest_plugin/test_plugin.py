"""The plugin in real runs of pytest. The suites have several tests each, because a cluster takes seconds to start."""

import socket
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmtui.pytest_plugin.hooks import _read_accepted_ports
from tests.pytest_plugin.running import ECHO, run_pytest
from tests.support.ports import free_port

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

HELPERS = """
import os, pathlib, signal, socket, psutil, pytest, swarmtui
from tests.support.waiting import wait_for
HERE = pathlib.Path(__file__).parent

def connect(cluster):
    return socket.create_connection(cluster.services.address("db").split(":"), 30)

def ask(cluster, word="hello"):
    with connect(cluster) as connection:
        connection.sendall(word.encode() + b"\\n")
        # Wait until both sides have closed, or a cut that follows could count this connection as affected.
        connection.shutdown(socket.SHUT_WR)
        assert connection.makefile().read().strip() == word

@pytest.fixture
def cluster(swarmtui_cluster, request):
    with (HERE / "clusters").open("a") as file:
        print(request.node.name, swarmtui_cluster.manifest.id, file=file)
    ask(swarmtui_cluster)
    return swarmtui_cluster
"""


def project(ports: str = "0:auto") -> str:
    return f"""
services:
  db: {{command: ["{sys.executable}", echo.py], ports: ["{ports}"], healthcheck: {{tcp: true}}}}
"""


@pytest.mark.any_user
def test_a_run_that_does_not_use_the_fixture_loads_almost_nothing(tmp_path: Path) -> None:
    tests = """
import sys, pytest

@pytest.fixture
def cluster():
    return "the user's own"

def test_it(cluster, pytestconfig):
    assert cluster == "the user's own"
    assert pytestconfig.pluginmanager.has_plugin("swarmtui"), "run pip install -e . again"
    loaded = {name for name in sys.modules if name.startswith("swarmtui.")}
    assert loaded == {"swarmtui.version", "swarmtui.pytest_plugin", "swarmtui.pytest_plugin.entry"}
"""
    run = run_pytest(tmp_path, tests, "-Werror::pytest.PytestWarning", files={})
    assert (run.passed, run.problems) == (1, {})


SHARED = """
import time

HELD = []

@pytest.fixture
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WORD", "of one test")

@pytest.fixture
def cleans_up(cluster):
    yield
    ask(cluster, "cleaning")

def test_cut(elsewhere, cluster, cleans_up):
    HELD.append(connection := connect(cluster))
    with pytest.raises(TimeoutError):
        connection.sendall(b"open\\n")
        connection.recv(9)
        cluster.host.link("@outside", "db", cut=True)
        connection.sendall(b"lost\\n")
        connection.settimeout(0.3)
        connection.recv(1)

def test_nothing_that_the_cut_held_arrives_later(cluster):
    with pytest.raises(ConnectionResetError):
        HELD.pop().recv(9)

def test_pause(cluster, cleans_up):
    cluster.host.power("db", "pause")

def test_pause_by_a_signal(cluster, cleans_up):
    pid = cluster.services.tasks("db")[0].status.pid
    os.kill(pid, signal.SIGSTOP)
    wait_for(lambda: psutil.Process(pid).status() == psutil.STATUS_STOPPED, "the stop")
    with pytest.raises(swarmtui.client.NotHealthy):
        cluster.services.wait_healthy(timeout_s=0.7)

def test_kill_by_a_signal(cluster):
    os.kill(cluster.services.tasks("db")[0].status.pid, signal.SIGKILL)

def test_kill(cluster, cleans_up):
    cluster.host.power("db", "kill")

def test_stop(cluster, cleans_up):
    cluster.services.stop("db")

@pytest.mark.trio
async def test_trio(cluster):
    ask(cluster, "from-an-earlier-test")

@pytest.mark.filterwarnings("ignore")
def test_miss(cluster):
    cluster.host.link("@outside", "db", delay_ms=1)

@pytest.mark.filterwarnings("ignore::swarmtui.client.FaultMissedWarning")
def test_intended_miss(cluster):
    cluster.host.link("@outside", "db", delay_ms=1)

@pytest.mark.xfail(strict=True)
def test_miss_in_an_expected_failure(cluster):
    cluster.host.link("@outside", "db", delay_ms=1)

@pytest.mark.filterwarnings("ignore::swarmtui.client.FaultMissedWarning")
def test_intended_miss_whose_time_is_up(cluster):
    cluster.host.link("@outside", "db", delay_ms=1, for_s=0.5)
    while cluster.host.report(30).faults:
        time.sleep(0.05)

@pytest.mark.filterwarnings("error::swarmtui.client.FaultMissedWarning")
def test_no_warning_of_an_earlier_miss(cluster):
    cluster.host.heal()

def test_failure(cluster):
    cluster.host.link("@outside", "db", delay_ms=2)
    ask(cluster, "before-the-kill")
    cluster.host.power("db", "kill")
    cluster.host.power("n1", "pause")
    assert 500 == 200

def test_last(cluster):
    assert cluster.host.report(30).faults == ()
    assert (HERE / "seeded").read_text() == "once\\n"
    assert set((HERE / "started").read_text().split()) == {"none"}
"""


def test_tests_share_a_cluster_that_is_reset_and_a_failure_shows_what_happened(tmp_path: Path) -> None:
    seed = "  seed: {command: [sh, -c, 'echo once >> seeded $NEVER_SET']}"
    files = {"test.yaml": project() + seed, "pytest.ini": "[pytest]\nswarmtui_files = test.yaml"}
    run = run_pytest(tmp_path, HELPERS + SHARED, files=files)
    assert (run.passed, list(run.problems)) == (12, ["test_miss", "test_miss_in_an_expected_failure", "test_failure"])
    assert "3 failed, 12 passed" in run.output
    assert len(set(run.clusters.values())) == 1
    assert "a fault missed" in run.problems["test_miss"]
    assert "affected no connection" in run.problems["test_miss"]
    faults, output = run.output.split("_ test_failure _")[1].split("swarmtui faults")[1].split("swarmtui output")
    assert "affected 1 connection" in faults
    assert "kill db.1" in faults
    assert "1ms" not in faults
    assert "NEVER_SET" in run.output.split("_ test_failure _")[1].split("swarmtui start")[1]
    assert "db.1 | got before-the-kill" in output
    assert "from-an-earlier-test" not in output


REPLACED = """
def test_first(cluster):
    cluster.host.power("n1", "kill")

def test_after_a_killed_node(cluster):
    cluster.services.scale("db", 0)

def test_after_scaling(cluster):
    (HERE / "broken").touch()
    cluster.host.power("db", "kill")

def test_repair():
    (HERE / "broken").unlink()

@pytest.mark.swarmtui_fresh(environment={"WORD": "fresh"})
def test_fresh(cluster):
    assert (HERE / "started").read_text().split()[-1] == "fresh"

def test_after_fresh(cluster):
    assert (HERE / "started").read_text().split()[-1] == "none"
    cluster.host.link("@outside", "db", delay_ms=1)
    ask(cluster)
    cluster.host.link("@outside", "db", cut=True)
    cluster.host.shut_down()
"""


def test_a_cluster_that_cannot_be_reset_is_replaced(tmp_path: Path) -> None:
    run = run_pytest(tmp_path, HELPERS + REPLACED, files={"compose.yaml": project()})
    assert (run.passed, list(run.problems)) == (4, ["test_after_scaling", "test_after_fresh"])
    assert "cut @outside db: this fault" in run.problems["test_after_fresh"]
    assert "delay" not in run.problems["test_after_fresh"]
    assert "did not recover" in run.problems["test_after_scaling"]
    assert "the data is damaged" in run.problems["test_after_scaling"]
    assert len(set(run.clusters.values())) == 5


MANY = """
@pytest.mark.parametrize("number", range({count}))
def test_it(cluster, number):
    pass
"""


@pytest.mark.parametrize(("has_fixed_port", "clusters"), [(False, 2), (True, 3)])
def test_each_worker_has_one_cluster_unless_they_must_take_turns(
    tmp_path: Path, has_fixed_port: bool, clusters: int
) -> None:
    ports = f"{free_port()}:{free_port()}" if has_fixed_port else "0:auto"
    run = run_pytest(tmp_path, HELPERS + MANY.format(count=3), "-n2", files={"compose.yaml": project(ports)})
    assert (run.passed, len(set(run.clusters.values()))) == (3, clusters)


def test_another_program_on_a_replaced_port_fails_the_tests_of_a_task_that_connects_to_it(tmp_path: Path) -> None:
    port, tests = free_port(), HELPERS + MANY.format(count=2)
    connect = f"import socket; held = socket.create_connection(('127.0.0.1', {port}))"
    files = {"compose.yaml": project(f"{port}:auto"), "echo.py": connect + ECHO}
    with socket.create_server(("127.0.0.1", port)):
        settings = ("-o", "swarmtui_accept_ports=1", "-o", "swarmtui_strict=false")
        run = run_pytest(tmp_path, tests, "-Wignore", *settings, files=files)
        assert [f"add {port} to swarmtui_accept_ports" in text for text in run.problems.values()] == [True, True]
        run = run_pytest(tmp_path, tests, "-Werror", "-o", f"swarmtui_accept_ports=1 {port}", files=files)
        assert run.passed == 2
        assert run.output.count(f"connected to the accepted port {port}") == 1
        assert "OldPortWarning" not in run.output


@pytest.mark.any_user
@pytest.mark.parametrize(("name", "table"), [("pyproject.toml", "tool.pytest"), ("pytest.toml", "pytest")])
def test_accepted_ports_may_be_numbers_which_pytest_9_rejects(tmp_path: Path, name: str, table: str) -> None:
    (tmp_path / name).write_text(f"[{table}]\nswarmtui_accept_ports = [5432]")
    for error in (TypeError, pytest.UsageError):
        assert _read_accepted_ports(Mock(inipath=tmp_path / name, getini=Mock(side_effect=error))) == [5432]


EXITS = """
def end(cluster, service):
    (HERE / service).touch()
    wait_for(lambda: cluster.services.tasks(service)[0].status.state.name == "COMPLETE", "the exit")
    (HERE / service).unlink()

def test_without_a_fault(cluster):
    end(cluster, "script")

def test_with_a_fault(cluster):
    cluster.host.power("db", "pause")
    end(cluster, "worker")

def test_last(cluster):
    assert cluster.services.tasks("worker")[0].status.state.name == "RUNNING"
"""


def test_a_service_that_exits_with_0_after_a_fault_runs_in_the_next_test(tmp_path: Path) -> None:
    waiting = (
        f"  {name}: {{command: [sh, -c, 'until [ -e {name} ]; do sleep 0.1; done']}}\n" for name in ("script", "worker")
    )
    run = run_pytest(tmp_path, HELPERS + EXITS, files={"compose.yaml": project() + "".join(waiting)})
    assert (run.passed, run.problems) == (3, {})
    assert run.clusters["test_without_a_fault"] == run.clusters["test_with_a_fault"]


def test_the_report_of_a_failed_subtest_leaves_the_faults_alone(tmp_path: Path) -> None:
    tests = """
def report_failure(request):  # as pytest 9 does for a subtest
    call = pytest.CallInfo.from_call(lambda: 1 / 0, "call")
    return dict(request.node.ihook.pytest_runtest_makereport(item=request.node, call=call).sections)

def test_subtests(cluster, request):
    wait_for(lambda: "got hello" in report_failure(request).get("swarmtui output", ""), "the output")
    cluster.host.power("n1", "pause")
    sections = report_failure(request)
    assert cluster.host.report().nodes[0].power == "paused"
    assert "n1" in sections["swarmtui faults"]
    assert sections["swarmtui output"] == "cannot be read while n1 is paused"
"""
    run = run_pytest(tmp_path, HELPERS + tests, "-rP", files={"compose.yaml": project()})
    assert (run.problems, run.passed) == ({}, 1)
    assert "got hello" in run.output  # the report of the whole test has what the subtest's lacks
