"""A service's names lead only to its healthy tasks, on the tests' own engine."""

import json
import re
from collections.abc import Iterator

import pytest

from swarmtui.engine.blocked_peers import HELPER_IMAGE
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

# A task is healthy while it has the file /tmp/ready. After its stop signal, it runs until it has /tmp/end.
STACK = f"""
services:
  api:
    image: {IMAGE}
    command: [sh, -c, "trap 'touch /tmp/signalled' TERM; httpd -h /bin; until test -e /tmp/end; do sleep 0.1; done"]
    healthcheck: {{test: test -e /tmp/ready, interval: 200ms, start_interval: 200ms, start_period: 5m, retries: 1}}
    networks: {{default: {{aliases: [backend]}}, six: }}
    stop_grace_period: ${{GRACE}}
    deploy: {{replicas: 2, restart_policy: {{condition: none}}}}
  client:
    image: {IMAGE}
    command: httpd -f -h /bin
    stop_signal: SIGKILL
networks:
  six: {{enable_ipv6: true, ipam: {{config: [{{subnet: "fd5b:44::/64"}}]}}}}
"""
NAMES = ("api", "shop_api", "backend", "tasks.api", "tasks.shop_api")


class Shop:
    def __init__(self, cluster: RealCluster, engine: OwnEngine) -> None:
        self.cluster, self.engine = cluster, engine
        self.client, self.first, self.second = map(self._container, ("client.1", "api.1", "api.2"))

    def _container(self, slot: str) -> str:
        return wait_for(lambda: self.engine.names(f"name=shop_{slot}", "status=running"), slot)[0]

    def succeeds(self, container: str, *command: str) -> bool:
        return not self.engine.docker("exec", container, "busybox", *command, check=False).returncode

    def reaches(self, container: str, host: str, limit_s: int = 20) -> bool:
        return self.succeeds(container, "timeout", str(limit_s), "wget", "-Y", "off", "--spider", f"http://{host}/sh")

    def look_up(self, name: str) -> set[str]:
        # The engine passes an unknown name on to a server that it cannot reach, so do not wait for that answer.
        command = ("busybox", "timeout", "1", "busybox", "nslookup", "-type=a", f"{name}.")
        output = self.engine.docker("exec", self.client, *command, check=False).stdout.decode()
        return set(re.findall(r"^Address: ([\d.]+)$", output, re.MULTILINE))

    def wait_names_lead_to(self, *containers: str, names: tuple[str, ...] = NAMES) -> None:
        wanted = {self.address(one) for one in containers}
        for name in names:
            wait_for(lambda name=name: self.look_up(name) == wanted, f"{name} to lead to {wanted}")

    def networks(self, container: str) -> dict[str, tuple[str, str]]:
        found = json.loads(self.engine.docker("inspect", container).stdout)[0]["NetworkSettings"]["Networks"]
        return {name.rpartition("_")[2]: (one["IPAddress"], one["GlobalIPv6Address"]) for name, one in found.items()}

    def address(self, container: str) -> str:
        return wait_for(lambda: self.networks(container).get("default", ("",))[0], "an address")

    def make_healthy(self, container: str, count: int) -> None:
        assert self.succeeds(container, "touch", "/tmp/ready")
        self.cluster.wait_running("shop_api", count)


@pytest.fixture
def shop(request, tmp_path, engine: OwnEngine) -> Iterator[Shop]:
    cluster = RealCluster(tmp_path)
    cluster.environment["DOCKER_HOST"] = engine.address
    cluster.environment["GRACE"] = getattr(request, "param", "1m")
    (tmp_path / "stack.yml").write_text(STACK)
    try:
        cluster.up(managers=1, workers=1)
        cluster.run("stack", "deploy", "-d", "-c", "stack.yml", "shop")
        yield Shop(cluster, engine)
    finally:
        cluster.run("down", "-t", "0")
        ended(cluster)


def test_service_names_resolve_to_healthy_tasks_and_open_connections_survive(shop: Shop) -> None:
    assert shop.reaches(shop.second, "client")
    assert shop.reaches(shop.second, "api")  # itself, since no task is healthy
    assert shop.look_up("api") == set()

    before = shop.networks(shop.second)
    request = "(until test -e /tmp/go; do sleep 0.1; done; printf 'HEAD /sh HTTP/1.0\\r\\n\\r\\n'; sleep 99)"
    shop.engine.docker("exec", "-d", shop.second, "sh", "-c", f"{request} | nc client 80 > /tmp/answer")
    wait_for(lambda: shop.succeeds(shop.second, "grep", ":0050 01", "/proc/net/tcp", "/proc/net/tcp6"), "a connection")
    shop.make_healthy(shop.second, 1)
    assert {name: shop.look_up(name) for name in NAMES} == {name: {before["default"][0]} for name in NAMES}
    assert shop.networks(shop.second) == before
    assert shop.succeeds(shop.second, "touch", "/tmp/go")
    wait_for(lambda: shop.succeeds(shop.second, "grep", "200 OK", "/tmp/answer"), "an answer on the old connection")

    shop.make_healthy(shop.first, 2)
    shop.wait_names_lead_to(shop.first, shop.second)
    assert shop.succeeds(shop.first, "rm", "/tmp/ready")  # Its restart policy lets it run on while it is unhealthy.
    shop.wait_names_lead_to(shop.second)
    shop.make_healthy(shop.first, 2)
    shop.wait_names_lead_to(shop.first, shop.second)

    shop.cluster.run("stop", "shop_api.1")
    wait_for(lambda: shop.succeeds(shop.first, "test", "-e", "/tmp/signalled"), "the stop signal")
    assert shop.look_up("api") == {shop.address(shop.second)}
    assert shop.reaches(shop.first, "client")


def test_a_cut_stays_in_force_when_a_task_is_added_to_service_discovery(shop: Shop) -> None:
    shop.engine.docker("tag", IMAGE, HELPER_IMAGE)
    shop.cluster.run("cut", "shop_client", "shop_api")
    shop.make_healthy(shop.first, 1)
    assert not shop.reaches(shop.client, "api", limit_s=1)
    wait_for(lambda: shop.succeeds(shop.first, "grep", "de:ad", "/proc/net/arp"), "the cut in the task itself")
    shop.cluster.run("heal")
    assert shop.reaches(shop.client, "api")


@pytest.mark.parametrize("shop", ["0s"], indirect=True)
def test_service_names_resolve_correctly_after_the_engine_restarts(shop: Shop) -> None:
    shop.make_healthy(shop.first, 1)
    shop.engine.stop()
    shop.engine.start()
    wait_for(lambda: len(shop.engine.names("status=running")) == 3, "the containers")
    shop.wait_names_lead_to(shop.first)


def test_a_task_keeps_its_mac_address_when_it_becomes_healthy(project: RealCluster) -> None:
    mac = "02:11:22:33:44:55"
    app = box(healthcheck={"test": "true"}, networks={"default": {"mac_address": mac}})
    (project.directory / "stack.yml").write_text(json.dumps({"services": {"app": app}}))
    project.up(managers=1)
    project.run("stack", "deploy", "-d", "-c", "stack.yml", "shop")
    project.wait_running("shop_app", 1)
    assert project.run("exec", "shop_app", "sh", "-c", "cat /sys/class/net/eth*/address").stdout.strip() == mac


def test_a_mac_address_applies_on_every_network_or_is_refused(project: RealCluster) -> None:
    macs = {"front": "02:11:22:33:44:55", "back": "02:11:22:33:44:66"}

    def write(**networks: dict) -> None:
        compose(project, {"app": box(networks=networks)}, networks={name: {} for name in macs})

    def addresses() -> set[str]:
        return set(project.run("exec", "app", "sh", "-c", "cat /sys/class/net/eth*/address").stdout.split())

    write(back={"mac_address": macs["back"]}, front={})
    project.run("up", "-d")
    before = project.running("app")
    write(back={"mac_address": macs["back"]}, front={"mac_address": macs["front"]})
    started = project.run("up", "-d", expect=None)
    if not started.returncode:
        assert addresses() == set(macs.values())
        return
    assert "mac_address on a second network needs Docker Engine 25 or later" in started.stderr
    assert project.running("app") == before
    assert "the highest priority" in started.stderr
    project.run("up", "-d", "--scale", "app=0")
    write(back={}, front={"mac_address": macs["front"], "priority": 1})
    project.run("up", "-d", "--reset", "app")
    assert macs["front"] in addresses()
