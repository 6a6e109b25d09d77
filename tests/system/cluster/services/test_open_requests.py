"""A request in progress is answered, whichever command stops its task."""

import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

SERVER = """
import contextlib, os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    with server.accept()[0] as client, contextlib.suppress(OSError):  # `up` probes the port and hangs up
        client.sendall(b"ready")
        client.sendall(client.recv(100))
"""
FILE = """
[cluster]
managers = 1
workers = 1
[services.web]
command = ["python", "server.py"]
ports = ["{port}:auto"]
deploy.placement.constraints = ["node.role==worker"]
deploy.update_config.monitor = "100ms"
deploy.restart_policy.delay = "0s"
"""


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[RealCluster, int]]:
    real, port = RealCluster(tmp_path_factory.mktemp("requests")), free_port()
    (real.directory / "server.py").write_text(SERVER)
    try:
        real.up(FILE.format(port=port))
        yield real, port
    finally:
        ended(real)


def is_drained(real: RealCluster, port: int) -> bool:
    published = real.ask(lambda cluster: cluster.host.report()).published
    return not any(one.port == port and one.tasks for one in published)


def connect_if_open(port: int) -> socket.socket | None:
    """After a scale to 0 or a stop, the port refuses connections until the new task listens."""
    try:
        return socket.create_connection(("127.0.0.1", port), 30)
    except ConnectionRefusedError:
        return None


@pytest.mark.parametrize(
    ("stop", "undo"),
    [
        ("service update --env-add V=2 web", ""),
        ("restart -y web.1", ""),
        ("service scale -d web=0", "service scale -d web=1"),
        ("stop -y web", "start web"),
        ("stop -y n2", "start n2"),
        ("service rm -y web", ""),
    ],
)
def test_an_open_request_is_answered(served: tuple[RealCluster, int], stop: str, undo: str) -> None:
    real, port = served
    real.wait_running("web", 1)
    wait_for(lambda: not is_drained(real, port), "the port")
    with ThreadPoolExecutor(1) as pool:
        with wait_for(lambda: connect_if_open(port), "a connection") as client:
            assert client.recv(100) == b"ready"
            stopping = pool.submit(real.run, *stop.split())
            wait_for(lambda: is_drained(real, port), "the task to leave its port")
            client.sendall(b"late")
            assert client.recv(100) == b"late"
        stopping.result()
    if undo:
        real.run(*undo.split())


def test_a_connection_that_stays_open_does_not_keep_a_task_running(cluster: RealCluster) -> None:
    port = free_port()
    (cluster.directory / "server.py").write_text(SERVER)
    cluster.up(FILE.format(port=port))
    with socket.create_connection(("127.0.0.1", port), 30) as client:
        assert client.recv(100) == b"ready"
        cluster.run("stop", "-y", "web")
        assert client.recv(100) == b""


def test_one_task_is_not_restarted_while_an_update_monitors_it(cluster: RealCluster) -> None:
    (cluster.directory / "server.py").write_text(SERVER)
    cluster.up(FILE.format(port=free_port()))
    old = cluster.running("web")
    cluster.run("service", "update", "-d", "--env-add", "V=2", "--update-monitor", "10m", "web")
    new = wait_for(lambda: (now := cluster.running("web")) != old and now, "the new task")
    assert "web is being updated" in cluster.run("restart", "-y", "web.1", expect=1).stderr
    assert cluster.running("web") == new
