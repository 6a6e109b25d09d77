"""Network faults reach the tasks of a real cluster, through the commands and the Python client."""

import socket
import sys
from collections.abc import Iterator

import attrs
import pytest

from swarmtui.client.errors import Refused
from swarmtui.wire.host_calls import FaultReport
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

DB = """import os, socketserver
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(self.request.recv(4))
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Echo).serve_forever()
"""
PING = """import os, socket, sys, time
def ping(timeout_s):
    host, port = os.environ["SWARMTUI_DB_ADDR"].split(":")
    began = time.monotonic()
    try:
        with socket.create_connection((host, int(port)), timeout_s) as db:
            db.sendall(b"ping")
            return time.monotonic() - began if db.recv(4) else "closed"
    except TimeoutError:
        return "silence"
if __name__ == "__main__":
    print(ping(float(sys.argv[1])))
"""
APP = """import os, socketserver
from ping import ping
class Ping(socketserver.StreamRequestHandler):
    def handle(self):
        if timeout_s := self.rfile.readline():
            self.wfile.write(str(ping(float(timeout_s))).encode())
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Ping).serve_forever()
"""
SERVICE = """
[services.{name}]
command = ["python", "{program}"]
ports = ["{port}:auto"]
healthcheck = {{ tcp = true }}
deploy.placement.constraints = ["node.hostname == {node}"]
deploy.restart_policy = {{ condition = "any", delay = "0s" }}
"""
OTHERS = """
[cluster]
managers = 1
workers = 2
[services.idle]
command = ["sleep", "3600"]
deploy.replicas = 2
"""
SILENCE_S = 0.5


@attrs.frozen
class Shop:
    """`web` on n2 and `worker` on n1 call `db` on n3 whenever they receive a request."""

    real: RealCluster
    ports: dict[str, int]

    def ping_from(self, service: str, timeout_s: float = PATIENCE_S) -> str:
        with socket.create_connection(("127.0.0.1", self.ports[service]), 2 * PATIENCE_S) as app:
            app.sendall(f"{timeout_s}\n".encode())
            return app.recv(100).decode()

    def round_trip_s(self, service: str) -> float:
        return float(self.ping_from(service))

    def is_cut_off(self, service: str) -> bool:
        held = sum(fault.held for fault in self.faults())
        is_silent = self.ping_from(service, SILENCE_S) == "silence"
        return is_silent and wait_for(lambda: sum(fault.held for fault in self.faults()) > held, "a held call")

    def is_db_reached_from_outside(self) -> bool:
        with socket.create_connection(("127.0.0.1", self.ports["db"]), PATIENCE_S) as db:
            db.sendall(b"ping")
            return db.recv(4) == b"ping"

    def faults(self) -> tuple[FaultReport, ...]:
        return self.real.ask(lambda cluster: cluster.host.report(PATIENCE_S)).faults

    def task_ids(self, *services: str) -> set[str]:
        return {task.id for service in services for task in self.real.wait_running(service, 1).values()}


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    real = RealCluster(tmp_path_factory.mktemp("shop"))
    for name, text in {"db.py": DB, "ping.py": PING, "app.py": APP}.items():
        (real.directory / name).write_text(text)
    services = {"web": ("app.py", "n2"), "worker": ("app.py", "n1"), "db": ("db.py", "n3")}
    ports = {name: free_port() for name in services}
    file = "".join(
        SERVICE.format(name=name, program=program, port=ports[name], node=node)
        for name, (program, node) in services.items()
    )
    try:
        real.up(OTHERS + file)
        yield Shop(real, ports)
    finally:
        ended(real)


@pytest.fixture
def shop(running: Shop) -> Iterator[Shop]:
    yield running
    running.real.run("heal")


def test_a_cut_between_services_spares_others_and_survives_restarts(shop: Shop) -> None:
    before = shop.task_ids("web", "db")
    said = shop.real.run("cut", "web", "db")
    assert (said.stdout, said.stderr) == ("web <-> db\n", "")
    assert shop.is_cut_off("web")
    assert shop.round_trip_s("worker")
    assert shop.is_db_reached_from_outside()
    assert shop.task_ids("web", "db") == before

    shop.real.run("restart", "web", "db")
    assert shop.task_ids("web", "db").isdisjoint(before)
    assert shop.is_cut_off("web")
    assert shop.round_trip_s("worker")
    assert shop.is_db_reached_from_outside()

    assert shop.real.run("undo").stdout == "undone: cut web db\n"
    assert shop.round_trip_s("web")
    events = shop.real.run("events", "--since", "10m", "--until", "0s").stdout
    assert "healed cut web db" in events


def test_a_command_run_with_exec_counts_as_its_task(shop: Shop) -> None:
    shop.real.run("partition", "web.1")
    assert shop.real.run("exec", "web", "--", sys.executable, "ping.py", str(SILENCE_S)).stdout == "silence\n"
    assert float(shop.real.run("exec", "worker", "--", sys.executable, "ping.py", str(PATIENCE_S)).stdout)
    assert shop.real.run("heal", "web").stdout == "healed: partition web.1 / other tasks\n"


def test_a_delay_is_added_in_each_direction_in_real_time(shop: Shop) -> None:
    shop.real.run("link", "web", "db", "delay=100ms")
    shop.real.run("pace", "100")
    assert shop.round_trip_s("web") >= 0.2
    wait_for(lambda: shop.round_trip_s("web") < 10, "an answer whose delay the pace has not stretched")


def test_a_call_that_was_held_is_answered_when_the_time_is_up(shop: Shop) -> None:
    shop.real.run("cut", "service/worker", "db", "--for", "2s")
    assert shop.round_trip_s("worker")
    assert not shop.faults()


def test_a_cut_between_nodes_reaches_their_tasks(shop: Shop) -> None:
    assert shop.real.run("cut", "worker", "n3").stdout == "n2 <-> n3\n", "the role, as before services were ends"
    assert shop.is_cut_off("web")
    assert shop.round_trip_s("worker")
    assert "warning: loss affects only" in shop.real.run("link", "n1", "n3", "loss=1%").stderr


@pytest.mark.parametrize(
    ("line", "why"),
    [
        (
            "cut worker db",
            "worker means a node, and one fault names either nodes, or services and tasks; write service/",
        ),
        ("cut idle.1 idle.2", "swarmtui forwards no port"),
        ("link web db loss=10%", "loss applies only to the nodes' own traffic"),
        ("partition web db idle service/worker", "every task is on one side"),
    ],
)
def test_a_fault_that_cannot_be_applied_is_refused(shop: Shop, line: str, why: str) -> None:
    assert why in shop.real.run(*line.split(), expect=1).stderr
    assert not shop.faults()


def test_the_python_client_accepts_the_same_targets_as_the_commands(shop: Shop) -> None:
    (task_id,) = shop.task_ids("web")
    assert shop.real.ask(lambda cluster: cluster.host.link(task_id[:8], "db", cut=True)) == "cut web.1 db"
    assert shop.is_cut_off("web")
    assert shop.real.ask(lambda cluster: cluster.host.heal(["db"])) == "healed: cut web.1 db"
    assert shop.real.ask(lambda cluster: cluster.host.link("leader", "n2", delay_ms=1)) == "link n1 n2 delay=1ms"
    with pytest.raises(Refused, match="no such node, task or service: web_; did you mean web"):
        shop.real.ask(lambda cluster: cluster.host.partition([["web_"]]))


def test_a_service_is_healed_by_name_after_it_was_removed(shop: Shop) -> None:
    shop.real.run("service", "create", "--name", "brief", "--", "sleep", "3600")
    shop.real.run("cut", "brief", "db")
    shop.real.run("service", "rm", "brief")
    assert shop.real.run("heal", "brief").stdout == "healed: cut brief db\n"


def test_a_service_is_healed_by_name_while_no_manager_answers(shop: Shop) -> None:
    shop.real.run("cut", "web.1", "db")
    shop.real.run("cut", "service/worker", "db")
    shop.real.run("pause", "n1", "--yes")
    assert shop.real.run("heal", "web").stdout == "healed: cut web.1 db\n"
    assert shop.real.run("heal", "worker").stdout.startswith("nothing to heal for n2"), "the role still wins"
    assert shop.real.ask(lambda cluster: cluster.host.heal(["db"])) == "healed: cut service/worker db"
    shop.real.run("resume", "n1")
    shop.real.run("up", "-d")


def test_a_cut_survives_a_power_failure_and_ends_with_down(shop: Shop) -> None:
    shop.real.run("cut", "web", "db")
    before = shop.task_ids("web", "db")
    shop.real.kill_everything()
    shop.real.run("up", "-d")
    wait_for(lambda: shop.task_ids("web", "db").isdisjoint(before), "new tasks")
    assert shop.is_cut_off("web")
    shop.real.run("down")
    shop.real.run("up", "-d")
    assert shop.round_trip_s("web")
