"""From Python, a fault says how many connections it affected, and warns if it missed."""

import json
import socket
import sys
import warnings
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import BlockingCluster, FaultMissedWarning, NoSuchTarget, Refused
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.filterwarnings("error::swarmtui.client.FaultMissedWarning"),
]

ECHO = """import os, socket, socketserver
kept = []
class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            if line.strip().isdigit():
                kept.append(socket.create_connection(("127.0.0.1", int(line))))
                kept[-1].sendall(b"ping\\n")
                kept[-1].recv(9)
            self.wfile.write(line)
socketserver.ThreadingTCPServer.daemon_threads = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Echo).serve_forever()
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Four echo servers. One that is sent a number opens a connection to that port, and keeps it."""
    directory = tmp_path_factory.mktemp("echo")
    (directory / "echo.py").write_text(ECHO)
    service = {"command": [sys.executable, "echo.py"], "ports": ["0:auto"], "restart": "always"}
    (directory / "compose.yaml").write_text(
        json.dumps({"services": dict.fromkeys(("db", "web", "api", "leader"), service)})
    )
    return directory / "compose.yaml"


@pytest.fixture(scope="module")
def running(project: Path) -> Iterator[Path]:
    with swarmtui.start(project, workers=1) as cluster:
        yield cluster.directory


@pytest.fixture
def client(running: Path) -> Iterator[BlockingCluster]:
    with warnings.catch_warnings(), swarmtui.connect(running) as cluster:
        yield cluster
        warnings.simplefilter("ignore", FaultMissedWarning)
        cluster.host.heal()


def connect(cluster: BlockingCluster, service: str) -> socket.socket:
    host, port = cluster.services.address(service).split(":")
    return socket.create_connection((host, int(port)), PATIENCE_S)


def ask(connection: socket.socket, word: object = "ping") -> str:
    connection.sendall(f"{word}\n".encode())
    return connection.recv(100).decode().strip()


def test_the_counts_can_be_read_after_healing(client: BlockingCluster) -> None:
    with connect(client, "db") as one, connect(client, "db") as other:
        assert ask(one) == ask(other) == "ping"
        client.host.link("@outside", "db", delay_ms=1)
        assert ask(one) == "ping"
        client.host.heal(["@outside"])
        client.host.partition([["db"], ["@outside"]])
        other.sendall(b"held\n")
        client.host.undo()
        client.host.link("@outside", "db", reset=True)
        with pytest.raises(ConnectionResetError):
            one.recv(1)
    assert client.host.report(PATIENCE_S).faults == ()
    assert [(fault.text, fault.connections, bool(fault.ended)) for fault in client.host.faults()] == [
        ("link @outside db delay=1ms", 1, True),
        ("partition db / @outside", 2, True),
        ("link @outside db reset", 2, True),
    ]


def test_isolating_a_service_that_only_the_test_calls_warns_once_at_the_call(client: BlockingCluster) -> None:
    with connect(client, "db") as db:
        with pytest.warns(FaultMissedWarning, match="use: partition db / @outside"):
            client.host.partition([["db"]])
        assert ask(db) == "ping"
    client.host.heal()


def test_a_fault_that_affected_nothing_warns_when_it_ends(client: BlockingCluster) -> None:
    client.host.link("web", "db", cut=True)
    with pytest.warns(FaultMissedWarning, match="cut web db: this fault affected no connection; .* @outside"):
        client.host.heal()
    with pytest.warns(FaultMissedWarning, match="link @outside db reset: this fault affected no connection$"):
        client.host.link("@outside", "db", reset=True)


def test_a_fault_whose_time_is_up_warns_when_the_block_ends(running: Path) -> None:
    with pytest.warns(FaultMissedWarning, match="affected no connection"), swarmtui.connect(running) as cluster:  # noqa: PT031
        cluster.host.link("web", "db", cut=True, for_s=0.01)
        wait_for(lambda: not cluster.host.report(PATIENCE_S).faults, "the end of the fault")


def test_a_direct_connection_that_is_opened_later_warns_at_healing(client: BlockingCluster) -> None:
    client.host.link("api", "db", cut=True)
    with connect(client, "api") as api:
        ask(api, client.tasks.list(service="db")[0].status.port)
    with pytest.warns(FaultMissedWarning, match=r"api\.1 connects to db\.1 directly"):
        client.host.heal()
    assert "directly" in client.host.faults()[0].warnings[0]
    client.host.power("api", "kill")  # closes the direct connection
    client.services.wait_healthy()


def test_a_fault_that_is_still_active_warns_when_a_temporary_cluster_ends(project: Path) -> None:
    with pytest.warns(FaultMissedWarning, match="affected no connection"), swarmtui.start(project) as cluster:
        cluster.host.link("web", "db", delay_ms=100)


def test_the_port_answers_as_soon_as_a_killed_service_is_healthy_again(client: BlockingCluster) -> None:
    client.host.power("web", "kill")
    client.services.wait_healthy("web")
    with connect(client, "web") as web:
        assert ask(web) == "ping"


def test_a_restart_returns_when_the_old_task_has_ended(client: BlockingCluster) -> None:
    with connect(client, "web") as web:
        assert ask(web) == "ping"
        client.host.power("web", "restart")
        with suppress(ConnectionError):
            assert ask(web) == ""
    client.services.wait_healthy("web")


def test_a_role_that_is_also_a_services_name_warns(client: BlockingCluster) -> None:
    with pytest.warns(FaultMissedWarning, match="leader means a node; write service/leader"):
        client.host.link("leader", "n2", delay_ms=1)
    client.host.link("node/leader", "n2", delay_ms=1)
    assert [len(fault.warnings) for fault in client.host.faults()] == [1, 0]


def test_wrong_arguments_are_explained_and_inject_nothing(client: BlockingCluster) -> None:
    with pytest.raises(TypeError, match="delay_ms must be a number, not str"):
        client.host.link("web", "db", delay_ms="100")
    with pytest.raises(TypeError, match="for_s must be a number"):
        client.host.partition([["db"]], for_s="1s")
    with pytest.raises(NoSuchTarget, match="write @outside"):
        client.host.link("outside", "db", cut=True)
    with pytest.raises(Refused, match="name the services or tasks that @outside calls"):
        client.host.link("@outside", "n1", cut=True)
    with pytest.raises(Refused, match="cannot be combined with a cut"):
        client.host.link("web", "db", cut=True, reset=True)
    with pytest.raises(Refused, match="needs a delay"):
        client.host.link("web", "db")
    with pytest.raises(FaultMissedWarning, match="its delay and loss are ignored"):
        client.host.link("web", "db", cut=True, delay_ms=100)
    assert client.host.faults() == []
