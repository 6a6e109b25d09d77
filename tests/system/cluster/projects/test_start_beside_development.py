"""A temporary cluster's tasks do not reach the development cluster through the ports that `start` replaced."""

import socket
import warnings
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import OldPortWarning, StartFailed
from tests.pytest_plugin.running import run_pytest
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.projects.temporary import WEB, page, project  # noqa: F401  (a fixture)
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.filterwarnings("error::swarmtui.client.OldPortWarning"),
]

# The port is in a file, where `start` cannot replace it.
FETCH = """
import urllib.request
print(urllib.request.urlopen(f"http://127.0.0.1:{open('port').read()}/word").read().decode(), flush=True)
open("reached", "w").close()
"""
PROCESS = """
  seed:
    command: [sh, -c, "python fetch.py && exec sleep 100"]
    healthcheck: {output: hello}
    depends_on: {web: {condition: service_healthy}}
    profiles: [seed]
"""
CONTAINER = f"""
  seed:
    image: {IMAGE}
    command: [sh, -c, "wget -q -O- http://$$HOST:$$(cat /project/port)/word && echo || echo refused; exec sleep 100"]
    volumes: [".:/project:ro"]
    depends_on: {{web: {{condition: service_healthy}}}}
    stop_signal: SIGKILL
"""
ON_HOST = "    network_mode: host\n    environment: [HOST=127.0.0.1]\n"
ON_BRIDGE = """    environment: [HOST=$SEED_HOST]
networks: {default: {name: shared, external: $IS_TEST}}
"""


@pytest.fixture
def port(project: RealCluster) -> int:  # noqa: F811
    port = free_port()
    Path(".env").write_text(f"WEB_PORT={port}\n")
    Path("port").write_text(str(port))
    Path("fetch.py").write_text(FETCH)
    Path("compose.yaml").write_text(WEB + PROCESS)
    return port


def refusals(cluster: RealCluster) -> list[str]:
    return [line for line in (cluster.data / "host.log").read_text().splitlines() if " refused a" in line]


@pytest.mark.release
def test_a_process_of_a_test_is_refused_and_other_callers_are_served(cluster: RealCluster, port: int) -> None:
    cluster.run("up", "-d")
    with pytest.raises(StartFailed, match=f"uses port {port} is refused"), swarmtui.start(profiles=["seed"]):
        pytest.fail("it started")
    assert not Path("reached").exists()
    assert f"port {port} refused a task of the temporary cluster" in refusals(cluster)[0]
    with swarmtui.start():
        assert page(f"127.0.0.1:{port}") == "hello"
        cluster.run("up", "-d", "seed")
    assert Path("reached").exists()


def test_run_on_a_temporary_cluster_gets_that_clusters_ports(cluster: RealCluster, port: int) -> None:
    script = "  script: {command: 'true', environment: [WEB=127.0.0.1:$WEB_PORT], healthcheck: {output: inherited}}"
    Path("compose.yaml").write_text(WEB + PROCESS + script)
    warns = pytest.warns(UserWarning, match="script exited with code 0 before")
    with warns, swarmtui.start() as test:
        run = ("--cluster", str(test.directory), "run")
        assert cluster.run(*run, "script", "printenv", "WEB").stdout.strip() == test.services.address("web")
        assert "is a temporary cluster" in cluster.run(*run, "seed", expect=1).stderr


# On SIGUSR1, it connects to the old port and waits for the end of the connection.
CALLER = """
import signal, socket
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
print("ready", flush=True)
while signal.sigwait([signal.SIGUSR1]):
    socket.create_connection(("127.0.0.1", int(open("../port").read()))).recv(1)
    open("../called", "w").close()
"""
TESTS = """
import os, pathlib, signal, socket, pytest
from swarmtui.datadir.host_info import running_host
from tests.support.waiting import wait_for

def call(cluster):
    pathlib.Path("called").unlink(missing_ok=True)
    os.kill(cluster.services.tasks("caller")[0].status.pid, signal.SIGUSR1)
    wait_for(pathlib.Path("called").exists, "the call")

def test_that_would_pass(swarmtui_cluster):
    call(swarmtui_cluster)

def test_that_fails(swarmtui_cluster):
    call(swarmtui_cluster)
    assert 500 == 200

def test_beside_another_caller(swarmtui_cluster):
    host = running_host(pathlib.Path(".swarmtui")).pid
    os.kill(host, signal.SIGSTOP)  # so that the caller is gone before the lookup
    try:
        for data in (b"", b"a write"):
            with socket.create_connection(("127.0.0.1", int(open("port").read()))) as connection:
                connection.sendall(data)
    finally:
        os.kill(host, signal.SIGCONT)
    refusals = swarmtui_cluster.directory.parent / "refusals"
    wait_for(lambda: "unidentified" in refusals.read_text(), "the warning")
"""


def test_the_fixture_reports_what_the_development_cluster_refused(cluster: RealCluster, port: int) -> None:
    cluster.environment["XDG_STATE_HOME"] = str(cluster.directory / "state")
    cluster.run("up", "-d")
    Path("tests").mkdir()
    files = {
        "tests/caller.py": CALLER,
        "tests/compose.yaml": "services: {caller: {command: [python, caller.py], healthcheck: {output: ready}}}",
        "pytest.ini": "[pytest]\nswarmtui_files = tests/compose.yaml",
    }
    run = run_pytest(cluster.directory, TESTS, files=files)
    assert (run.passed, list(run.problems)) == (1, ["test_that_would_pass", "test_that_fails"])
    refused = f"closed 1 connection to its port {port} from the test's tasks"
    assert refused in run.problems["test_that_would_pass"]
    assert refused in run.output.split("_ test_that_fails _")[1].split("swarmtui refusals")[1]
    assert (
        f"OldPortWarning: the development cluster could not tell whether 1 connection to its port {port}" in run.output
    )


PROCFILE_TESTS = """
import pathlib
from tests.support.waiting import wait_for

def test_first(swarmtui_cluster):
    pass

def test_that_connects(swarmtui_cluster):
    pathlib.Path(swarmtui_cluster.services.address("web").split(":")[1]).touch()
    wait_for(pathlib.Path("called").exists, "the connection")
"""
# It connects to the old port once there is a file with the name of its own.
PROCFILE_WEB = """
import os, signal, socket, time
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
open("listening", "w").close()
while not os.path.exists(os.environ["PORT"]):
    time.sleep(0.05)
connection = socket.create_connection(("127.0.0.1", int(open("port").read())))
open("called", "w").close()
signal.pause()
"""


def test_beside_a_procfile_the_fixture_warns_and_fails_only_on_a_connection(cluster: RealCluster, port: int) -> None:
    Path("compose.yaml").unlink()
    Path(".env").write_text(f"PORT={port}")
    Path("Procfile").write_text("web: python web.py")
    Path("web.py").write_text(PROCFILE_WEB)
    cluster.run("up", "-d")
    wait_for(Path("listening").exists, "the development server")
    run = run_pytest(cluster.directory, PROCFILE_TESTS, "-Werror::UserWarning", files={})
    assert (run.passed, list(run.problems)) == (1, ["test_that_connects"])
    assert f"connected to the old port {port}" in run.problems["test_that_connects"]
    assert f"OldPortWarning: web has a new port instead of {port}" in run.output


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
@pytest.mark.parametrize("is_on_host", [True, False], ids=["host network", "shared network"])
def test_a_container_of_a_test_is_refused(cluster: RealCluster, port: int, engine: OwnEngine, is_on_host: bool) -> None:
    Path("compose.yaml").write_text(WEB + CONTAINER + (ON_HOST if is_on_host else ON_BRIDGE))
    cluster.environment |= {"DOCKER_HOST": engine.address, "SEED_HOST": "web", "IS_TEST": "false"}
    cluster.run("up", "-d")
    variables = {"DOCKER_HOST": engine.address, "IS_TEST": "true"}
    if not is_on_host:
        gateway = engine.docker("network", "inspect", "--format", "{{(index .IPAM.Config 0).Gateway}}", "shared")
        variables["SEED_HOST"] = gateway.stdout.decode().strip()

    def development_is_served() -> bool:
        fetch = f"wget -q -O- http://$HOST:{port}/word"
        return cluster.run("exec", "seed", "sh", "-c", fetch, expect=None).stdout == "hello"

    wait_for(development_is_served, "the forwarded port")
    warns_at_its_end = pytest.warns(OldPortWarning, match="from the test's tasks")
    with warns_at_its_end, swarmtui.start(environment=variables) as test:
        outcomes = {"hello", "refused"}
        assert wait_for(lambda: outcomes & {one.line.text for one in test.tasks.output("seed.1")}, "the fetch") == {
            "refused"
        }
        assert any(f"port {port} refused a task of" in line for line in refusals(cluster))
        assert development_is_served()
        seed = test.tasks.inspect("seed.1")
        engine.docker("pause", seed.status.container_id)
        assert test.tasks.frozen([seed]) == [seed]
        test.tasks.signal(seed.id, "resume")
        assert test.tasks.frozen([seed]) == []
    cluster.run("down")


def test_start_warns_about_another_listener_and_can_be_made_to_fail(port: int) -> None:
    with socket.create_server(("127.0.0.1", port)):
        with pytest.warns(OldPortWarning, match="web has a new port") as caught, swarmtui.start(strict=False):
            assert [one.message.port for one in caught if one.category is OldPortWarning] == [port]
        with warnings.catch_warnings(action="error", category=OldPortWarning):  # noqa: SIM117
            with pytest.raises(OldPortWarning), swarmtui.start(strict=False):
                pytest.fail("it started")


@pytest.mark.release
@pytest.mark.parametrize("other", ["project", "state directory"])
def test_start_warns_about_a_cluster_that_would_not_refuse_it(
    cluster: RealCluster,
    port: int,
    other: str,
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster.run("up", "-d")
    environment = {"WEB_PORT": str(port)}
    if other == "project":
        monkeypatch.chdir(tmp_path_factory.mktemp("other"))
        Path("word").write_text("other")
        Path("compose.yaml").write_text(WEB)
    else:
        environment["XDG_STATE_HOME"] = str(cluster.directory / "other-state")
    with (
        pytest.raises(OldPortWarning, match="taken by the cluster in"),
        swarmtui.start(environment=environment, strict=False),
    ):
        pytest.fail("it started")
