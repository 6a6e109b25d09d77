"""The networks and ports of containers, on the tests' own engine."""

import os
from pathlib import Path

import pytest

from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.leftovers import ENGINE_NAME, remove_unused_networks
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

SUBNET = f"10.199.{os.getpid() % 250}"
BOX = f"""
name: shop
x-box: &box {{image: "{IMAGE}", command: sleep 300, stop_signal: SIGKILL, restart: always}}
x-server: &server
  <<: *box
  command: [sh, -c, "echo $$WORD > /tmp/word; exec httpd -f -h /tmp"]
  environment: {{WORD: "${{WORD:-one}}"}}
  deploy: {{update_config: {{order: start-first, monitor: 0s}}}}
"""


def write_project(cluster: RealCluster, engine: OwnEngine, text: str) -> None:
    cluster.environment["DOCKER_HOST"] = engine.address
    (cluster.directory / "compose.yaml").write_text(BOX + text)


def wait_for_word(engine: OwnEngine, service: str, host: str, word: str) -> None:
    def answers() -> bool:
        get = ("wget", "-Y", "off", "-qO-", f"http://{host}/word")
        names = engine.names(f"label=swarmtui.service={service}", "status=running")
        return any(engine.docker("exec", name, *get, check=False).stdout.decode().strip() == word for name in names)

    wait_for(answers, f"{service} to get {word!r} from {host}")


def test_names_and_a_fixed_address_survive_an_update(cluster: RealCluster, engine: OwnEngine) -> None:
    port = free_port()
    text = f"""
services:
  db: {{<<: *server, networks: {{back: {{ipv4_address: {SUBNET}.9, aliases: [sql]}}}}}}
  web: {{<<: *box, networks: {{default: {{priority: 1}}, back: , outside: }}, links: ["db:store", "local:files"]}}
  local: {{command: "{PYTHON} -m tests.support.web_server {port}", ports: [{port}]}}
networks:
  back: {{ipam: {{config: [{{subnet: {SUBNET}.0/24}}]}}}}
  outside: {{external: true}}
"""
    write_project(cluster, engine, text)
    (cluster.directory / "word").write_text("process")
    assert "external network outside not found" in cluster.run("up", "-d", expect=1).stderr
    engine.docker("network", "create", "outside")
    cluster.run("up", "-d")
    wait_for_word(engine, "db", f"local:{port}", "process")
    wait_for_word(engine, "web", f"files:{port}", "process")

    cluster.environment["WORD"] = "two"
    cluster.run("up", "-d")
    for host in ("db", "sql", "store", "shop-db-1", f"{SUBNET}.9"):
        wait_for_word(engine, "web", host, "two")
    for service in ("db", "web"):
        assert cluster.run("run", service, "wget", "-Y", "off", "-qO-", "http://sql/word").stdout == "two\n"

    write_project(cluster, engine, text.replace("/24", "/25"))
    assert "cannot change the settings of the existing network back" in cluster.run("up", "-d", expect=1).stderr
    cluster.run("down")
    assert engine.docker("network", "ls", "--filter", "type=custom", "--format", "{{.Name}}").stdout == b"outside\n"
    cluster.run("up", "-d")
    wait_for_word(engine, "web", "store", "two")
    cluster.run("down")


def test_an_edit_of_a_kept_network_is_refused_before_the_start(cluster: RealCluster, engine: OwnEngine) -> None:
    text = "services: {db: *box, tool: {<<: *box, depends_on: [db]}}\n"
    write_project(cluster, engine, text)
    for _ in range(2):
        cluster.run("run", "tool", "true")
    write_project(cluster, engine, text + "networks: {default: {internal: true}}")
    refusal = cluster.run("up", "-d", expect=1).stderr
    assert refusal.endswith("cannot change the settings of the existing network default; first run: swarmtui down\n")
    cluster.run("status", expect=4)
    cluster.run("down")
    cluster.run("up", "-d")
    cluster.run("down")


def test_a_shared_network_follows_its_service(cluster: RealCluster, engine: OwnEngine) -> None:
    write_project(cluster, engine, 'services: {db: *server, sidecar: {<<: *box, network_mode: "service:db"}}')
    cluster.run("up", "-d")
    wait_for_word(engine, "sidecar", "127.0.0.1", "one")
    cluster.run("restart", "db")
    wait_for_word(engine, "sidecar", "127.0.0.1", "one")
    engine.docker("rm", "--force", *engine.names("label=swarmtui.service=db"))
    wait_for_word(engine, "sidecar", "127.0.0.1", "one")
    cluster.run("down")


@pytest.mark.parametrize("order", ["stop-first", "start-first"])
def test_a_shared_network_follows_an_update_without_a_restart_policy(
    cluster: RealCluster, engine: OwnEngine, order: str
) -> None:
    db = f"{{<<: *server, deploy: {{update_config: {{order: {order}, monitor: 0s}}}}}}"
    sidecar = '{<<: *box, restart: "no", network_mode: "service:db"}'
    write_project(cluster, engine, f"services: {{db: {db}, sidecar: {sidecar}}}")
    for word in ("one", "two", "three"):
        cluster.environment["WORD"] = word
        cluster.run("up", "-d")
        wait_for_word(engine, "sidecar", "127.0.0.1", word)
    assert not [task["Error"] for task in cluster.tasks("sidecar") if task["Error"]]
    cluster.run("down")


async def test_a_network_is_removed_early_only_if_it_is_ours_and_unused(tmp_path: Path, engine: OwnEngine) -> None:
    def networks() -> set[bytes]:
        return set(engine.docker("network", "ls", "--filter", "name=early-", "--format", "{{.Name}}").stdout.split())

    node = tmp_path / "nodes" / "n1"
    node.mkdir(parents=True)
    (node / ENGINE_NAME).write_text(engine.address)
    for owner in ("ours", "theirs"):
        engine.docker("network", "create", "--label", f"{CLUSTER}={owner}", f"early-{owner}")
    engine.docker("run", "--detach", "--name", "early", "--network", "early-ours", IMAGE, "sleep", "300")
    await remove_unused_networks(tmp_path, "ours")
    assert networks() == {b"early-ours", b"early-theirs"}

    engine.docker("kill", "early")
    await remove_unused_networks(tmp_path, "ours")
    assert networks() == {b"early-theirs"}
    engine.docker("rm", "early")
    engine.docker("network", "rm", "early-theirs")
