"""Network faults between containers and processes, on the tests' own engine."""

import sys
import time
from collections.abc import Iterator

import attrs
import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

FETCH = "import sys, urllib.request as web; web.build_opener(web.ProxyHandler({})).open(sys.argv[1], timeout=1)"
HOLD_OPEN = """import socket, sys, time
while True:
    try:
        connection = socket.create_connection((sys.argv[1], int(sys.argv[2])))
        connection.recv(1)
    except OSError:
        time.sleep(0.1)
"""
ACCEPT = "import socket, sys; s = socket.create_server(('', int(sys.argv[1]))); held = [s.accept() for _ in range(99)]"


@attrs.frozen
class Mixed:
    real: RealCluster
    ports: dict[str, int]

    def container_reaches_site(self, service: str) -> bool:
        fetch = ("timeout", "2", "wget", "-Y", "off", "-qO-", f"http://site:{self.ports['site']}/")
        return self.real.run("exec", service, "--", "busybox", *fetch, expect=None).returncode == 0

    def process_reaches_db(self, service: str) -> bool:
        fetch = (sys.executable, "-c", f"import os; os.close(2); {FETCH}", f"http://127.0.0.1:{self.ports['db']}/word")
        return self.real.run("exec", service, "--", *fetch, expect=None).returncode == 0


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mixed]:
    """A project of processes and containers.

    The process `site` listens on loopback, and `wide` on all addresses. `app` stays connected to `wide`, and `feed` to
    a port of `db` that the engine publishes.
    """
    ports = {name: free_port() for name in ("site", "wide", "db", "engine")}
    site, wide, db, engine_port = ports.values()
    services = {
        "site": {"command": f"python -m tests.support.web_server {site}", "ports": [f"{site}:{site}"]},
        "wide": {"command": ["python", "-c", ACCEPT, str(wide)], "ports": [f"{wide}:{wide}"]},
        "feed": {"command": ["python", "-c", HOLD_OPEN, "127.0.0.2", str(engine_port)]},
        "app": box(f"while :; do sleep 300 | nc wide {wide}; done", depends_on=["wide"]),
        "db": box("echo hello > /tmp/word; exec httpd -f -h /tmp", ports=[f"{db}:80", f"127.0.0.2:{engine_port}:80"]),
    }
    real = RealCluster(tmp_path_factory.mktemp("mixed"))
    with own_engine() as engine:
        real.environment["DOCKER_HOST"] = engine.address
        compose(real, services)
        try:
            real.run("up", "-d")
            yield Mixed(real, ports)
        finally:
            ended(real)


@pytest.fixture
def mixed(running: Mixed) -> Iterator[Mixed]:
    yield running
    running.real.run("heal")


def test_a_container_is_cut_off_from_a_process_that_listens_on_its_own_port(mixed: Mixed) -> None:
    wait_for(lambda: mixed.container_reaches_site("app"), "an answer")
    mixed.real.run("cut", "app", "site")
    assert not mixed.container_reaches_site("app")
    wait_for(lambda: mixed.container_reaches_site("db"), "an answer to the other container")
    mixed.real.run("undo")
    mixed.real.run("link", "app", "site", "delay=400ms")
    began = time.monotonic()
    wait_for(lambda: mixed.container_reaches_site("app"), "a late answer")
    assert time.monotonic() - began >= 0.8


def test_a_process_is_cut_off_from_a_containers_published_port(mixed: Mixed) -> None:
    wait_for(lambda: mixed.process_reaches_db("site"), "an answer")
    mixed.real.run("cut", "site", "db")
    assert not mixed.process_reaches_db("site")
    wait_for(lambda: mixed.process_reaches_db("wide"), "an answer to the other process")


def test_direct_connections_between_containers_and_processes_are_reported(mixed: Mixed) -> None:
    def bypasses() -> set[tuple[object, ...]]:
        faults = mixed.real.ask(lambda cluster: cluster.host.report()).faults
        return {attrs.astuple(bypass) for fault in faults for bypass in fault.bypasses}

    mixed.real.run("partition", "app", "db")
    expected = {("app.1", "wide.1", mixed.ports["wide"], 0), ("feed.1", "db.1", 80, mixed.ports["db"])}
    wait_for(lambda: len(bypasses()) >= 2, "both direct connections")
    assert bypasses() == expected
