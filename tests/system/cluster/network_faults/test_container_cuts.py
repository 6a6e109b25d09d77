"""Cuts and delays between containers, on the tests' own engine. Stand-ins are tagged as the helper images."""

import json
import math
import os
import re
import signal
import socket
from collections.abc import Iterator

import pytest

import swarmtui
from swarmtui.client import FaultMissedWarning
from swarmtui.engine.blocked_peers import HELPER_IMAGE
from swarmtui.engine.delayed_peers import DELAY_IMAGE, PROGRAM
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, own_engine, why_unavailable
from tests.support.real_engine.python_image import python_archive
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose, page
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

ANSWERED, FAILED, SILENT = 0, 1, 143  # the exit codes of a request; `timeout` kills one that gets no response
# A node that is marked down has its tasks replaced, which would take containers away from the next test.
CLUSTER = {"managers": 1, "workers": 1, "node_timeout": "10m"}
PREFIX = f"fd5a:{os.getpid() % 9999}:"


class Shop:
    """Three containers that serve a page, and a process. `db` has its own node, and shares two networks with `web`."""

    def __init__(self, cluster: RealCluster, engine: OwnEngine) -> None:
        self.cluster, self.engine, self.run = cluster, engine, cluster.run
        self.db_port, self.process_port = free_port(), free_port()

    def up(self) -> None:
        def server(node: str, *networks: str, **more: object) -> dict[str, object]:
            deploy = {"placement": {"constraints": [f"node.hostname=={node}"]}}
            script = "echo hello > /tmp/word; exec httpd -f -h /tmp"
            more["sysctls"] = {"net.ipv4.conf.all.rp_filter": 1}  # a strict reverse path filter
            return box(script, restart="always", cap_drop=["NET_ADMIN"], deploy=deploy, networks=networks, **more)

        services = {
            "web": server("n1", "default", "back"),
            "db": server("n2", "default", "back", ports=[f"{self.db_port}:80"]),
            "third": server("n1", "default"),
            "sidecar": box(network_mode="service:third", restart="always"),
            "local": {
                "command": f"{PYTHON} -m tests.support.web_server $PORT",
                "ports": [f"{self.process_port}:auto"],
            },
        }
        networks = {"back": {"enable_ipv6": True, "ipam": {"config": [{"subnet": f"{PREFIX}:/64"}]}}}
        self.cluster.environment["DOCKER_HOST"] = self.engine.address
        (self.cluster.directory / "word").write_text("hello")
        compose(self.cluster, services, networks=networks, **{"x-swarmtui": CLUSTER})
        self.run("up", "-d")

    def container(self, service: str) -> str:
        return wait_for(lambda: self.engine.names(f"label=swarmtui.service={service}", "status=running"), service)[0]

    def inside(self, service: str, *command: str) -> int:
        return self.engine.docker("exec", self.container(service), "busybox", *command, check=False).returncode

    def get(self, service: str, host: str) -> int:
        return self.inside(service, "timeout", "1", "wget", "-Y", "off", "-qO-", f"http://{host}/word")

    def round_trip_ms(self, service: str, host: str) -> float:
        """Return the time of one ping, or NaN if it is not answered."""
        ping = self.engine.docker("exec", self.container(service), "busybox", "ping", "-c1", "-W5", host, check=False)
        return float(found[1]) if (found := re.search(rb"time=([\d.]+)", ping.stdout)) else math.nan

    def addresses(self, service: str) -> list[str]:
        (inspected,) = json.loads(self.engine.docker("inspect", self.container(service)).stdout)
        networks = inspected["NetworkSettings"]["Networks"].values()
        found = (network[key] for network in networks for key in ("IPAddress", "GlobalIPv6Address"))
        return [f"[{one}]" if ":" in one else one for one in found if one]

    def wait_reaches(self, service: str, host: str) -> None:
        wait_for(lambda: self.get(service, host) == ANSWERED, f"{service} to reach {host}")

    def wait_cut(self, service: str, other: str) -> None:
        """Wait until the two services drop each other's packets, after checking that `other` is listening."""
        self.wait_reaches("third", other)
        for one in (service, other):
            wait_for(lambda one=one: self.inside(one, "grep", "de:ad", "/proc/net/arp") == 0, f"blocked peers in {one}")
        wait_for(lambda: self.get(service, other) == SILENT, f"{service} to lose {other}")
        assert self.get(other, service) == SILENT

    def warnings(self) -> list[str]:
        report = self.cluster.ask(lambda cluster: cluster.host.report())
        return [warning for fault in report.faults for warning in fault.warnings]


@pytest.fixture(scope="module")
def running_shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    with own_engine() as engine:
        shop = Shop(RealCluster(tmp_path_factory.mktemp("cuts")), engine)
        try:
            shop.up()
            yield shop
            shop.run("cut", "web", "db")  # `down` must clean up even during a cut
        finally:
            ended(shop.cluster)
        assert engine.names() == []


@pytest.fixture
def shop(running_shop: Shop) -> Iterator[Shop]:
    running_shop.engine.docker("tag", IMAGE, HELPER_IMAGE)
    running_shop.wait_reaches("web", "db")
    yield running_shop
    running_shop.run("heal")


def test_a_cut_silently_drops_everything_between_the_pair_and_nothing_else(shop: Shop) -> None:
    addresses = shop.addresses("db")
    assert len(addresses) == 3
    assert shop.run("cut", "web", "db").stderr == ""
    assert [shop.get("web", host) for host in addresses] == [FAILED if ":" in host else SILENT for host in addresses]
    assert shop.get("db", "web") == SILENT
    assert shop.inside("web", "ping", "-c", "1", "-W", "1", "db") == 1
    shop.wait_reaches("third", "db")
    shop.wait_reaches("web", "third")
    shop.wait_reaches("web", f"local:{shop.process_port}")
    assert page(shop.db_port) == "hello"

    shop.run("cut", "web", "third")
    shop.run("undo")
    shop.wait_reaches("web", "third")
    assert shop.get("web", "db") == SILENT
    shop.run("heal")
    assert shop.inside("web", "grep", "de:ad", "/proc/net/arp") == 1
    assert shop.inside("web", "sh", "-c", "busybox ip -6 route | busybox grep unreachable") == 1
    for host in addresses:
        shop.wait_reaches("web", host)
    assert shop.engine.names("name=swarmtui-cut") == []


def test_a_cut_holds_when_containers_are_replaced_and_when_the_host_is_restarted(shop: Shop) -> None:
    shop.run("cut", "web", "db")
    shop.run("service", "update", "--force", "--update-monitor", "1ms", "--update-order", "start-first", "db")
    shop.wait_cut("web", "db")  # at a new address
    shop.engine.docker("restart", "--time", "0", shop.container("web"))
    shop.wait_cut("web", "db")
    os.kill(shop.cluster.host_pid(), signal.SIGKILL)
    wait_for(lambda: not shop.engine.names("status=running"), "the end of the containers")
    shop.run("up", "-d")
    shop.wait_cut("web", "db")


def test_a_cut_counts_the_connections_between_containers(shop: Shop) -> None:
    with swarmtui.connect(shop.cluster.directory) as cluster:
        cluster.host.link("web", "db", cut=True)
        shop.wait_reaches("third", "db")
        with pytest.warns(FaultMissedWarning, match="cut web db: this fault affected no connection"):
            cluster.host.heal()
        cluster.host.link("web", "db", cut=True)
        assert shop.get("db", next(one for one in shop.addresses("web") if ":" not in one)) == SILENT
        cluster.host.heal()
        cluster.host.link("web", "db", cut=True, one_way=True)  # only the replies are lost
        assert shop.get("db", next(one for one in shop.addresses("web") if ":" not in one)) == SILENT
        cluster.host.heal()
        assert [fault.connections for fault in cluster.host.faults()] == [0, 1, 1]


def test_a_cut_between_containers_tells_an_idle_connection_from_one_that_sends(shop: Shop) -> None:
    address = next(one for one in shop.addresses("db") if ":" not in one)
    script = f"(until test -e /tmp/go; do sleep 0.1; done; echo x) | busybox nc {address} 80"
    shop.engine.docker("exec", "--detach", shop.container("web"), "sh", "-c", script)
    wait_for(lambda: shop.inside("web", "grep", ":0050 01 ", "/proc/net/tcp") == 0, "the connection")
    with swarmtui.connect(shop.cluster.directory) as cluster:
        cluster.host.link("web", "db", cut=True)
        assert [(fault.connections, fault.idle) for fault in cluster.host.faults()] == [(1, 1)]
        shop.inside("web", "touch", "/tmp/go")
        wait_for(lambda: cluster.host.faults()[0].idle == 0, "its data")


def test_the_outside_is_cut_off_from_a_container(shop: Shop) -> None:
    with swarmtui.connect(shop.cluster.directory) as cluster:
        cluster.host.link("@outside", "db", cut=True)
        with socket.create_connection(("127.0.0.1", shop.db_port), 0.5) as db:
            db.sendall(b"GET /word HTTP/1.0\r\n\r\n")
            with pytest.raises(TimeoutError):
                db.recv(1)
        shop.wait_reaches("web", "db")
        cluster.host.heal()
        assert page(shop.db_port) == "hello"
        assert [fault.connections for fault in cluster.host.faults()] == [1]


@pytest.fixture
def delay_image(shop: Shop) -> Iterator[None]:
    shop.engine.docker("import", "-", DELAY_IMAGE, stdin=python_archive(PROGRAM))
    yield
    shop.run("heal")
    wait_for(lambda: not shop.engine.names("name=swarmtui-delay"), "the end of the helpers")
    shop.engine.docker("rmi", DELAY_IMAGE)


def test_a_delay_slows_every_packet_between_the_pair_and_nothing_else(shop: Shop, delay_image: None) -> None:
    addresses = [address.strip("[]") for address in shop.addresses("db")]
    assert shop.run("link", "web", "db", "delay=200ms").stderr == ""
    assert all(shop.round_trip_ms("web", address) >= 400 for address in addresses)
    wait_for(lambda: shop.round_trip_ms("third", "db") < 200, "a fast answer")
    assert shop.inside("web", "wget", "-Y", "off", "-qO-", "http://db/word") == ANSWERED
    shop.run("cut", "web", "db")
    assert shop.get("web", "db") == SILENT
    shop.run("undo")
    assert re.search(r"link web db delay=200ms affected \d+ connection", shop.run("heal").stderr)
    shop.run("link", "web", "db", "--one-way", "delay=300ms")
    wait_for(lambda: 300 <= shop.round_trip_ms("web", "db") < 600, "a delay in one direction")
    shop.run("heal")
    wait_for(lambda: shop.round_trip_ms("web", "db") < 200, "a fast answer")


def test_a_delay_outlasts_its_container_and_its_helper_but_not_the_host(shop: Shop, delay_image: None) -> None:
    def wait_delayed() -> None:
        wait_for(lambda: shop.round_trip_ms("web", "db") >= 400, "the delay")

    shop.run("link", "web", "db", "delay=200ms")
    shop.run("service", "update", "--force", "--update-monitor", "1ms", "--update-order", "start-first", "db")
    wait_delayed()
    shop.engine.docker("kill", *shop.engine.names("name=swarmtui-delay"), check=False)
    wait_delayed()
    os.kill(shop.cluster.host_pid(), signal.SIGKILL)
    wait_for(lambda: not shop.engine.names("status=running"), "the end of the containers")
    shop.run("up", "-d")
    wait_delayed()


def test_a_cut_ends_when_its_time_is_up(shop: Shop) -> None:
    shop.run("cut", "web", "db", "--for", "1s")
    wait_for(lambda: not shop.cluster.status()["faults"], "the end of the fault")
    shop.wait_reaches("web", "db")


def test_a_cut_between_a_container_and_a_process_spares_the_other_containers(shop: Shop) -> None:
    process = f"local:{shop.process_port}"
    shop.run("partition", "web")
    assert (shop.get("web", process), shop.get("web", "db")) == (SILENT, SILENT)
    shop.wait_reaches("db", process)


def test_a_partition_of_nodes_reaches_their_containers(shop: Shop) -> None:
    shop.run("partition", "n2")
    assert shop.get("web", "db") == SILENT
    shop.wait_reaches("web", "third")


def test_an_inapplicable_fault_is_refused_between_services_and_warns_between_nodes(shop: Shop) -> None:
    assert "cannot be reset" in shop.run("link", "web", "db", "reset", expect=1).stderr
    assert f"docker pull {DELAY_IMAGE}" in shop.run("link", "web", "db", "delay=10ms", expect=1).stderr
    assert "sidecar shares the network of third" in shop.run("cut", "sidecar", "db", expect=1).stderr
    shop.engine.docker("rmi", HELPER_IMAGE)
    assert f"docker pull {HELPER_IMAGE}" in shop.run("cut", "web", "db", expect=1).stderr
    assert shop.cluster.status()["faults"] == ()
    assert f"docker pull {HELPER_IMAGE}" in shop.run("cut", "n1", "n2").stderr
    shop.engine.docker("tag", IMAGE, HELPER_IMAGE)
    shop.wait_cut("db", "web")
    wait_for(lambda: not any(HELPER_IMAGE in one for one in shop.warnings()), "the warning to go")
