"""The networks of a Compose file."""

import pytest

from swarmtui.commands.cluster.query.inspect_json import service_spec_json
from swarmtui.objects.records import Service
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import UpdateOrder
from swarmtui.objects.updates import active_update_config
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.project.export.cluster_toml import as_toml
from tests.objects.project_files import project, refusal

NETWORKS = """
networks:
  back: {internal: true, ipam: {config: [{subnet: 10.9.0.0/24}]}}
  front:
  proxy: {external: {name: edge}}
"""
SHOP = f"""
services:
  db:
    image: x
    networks: {{back: {{ipv4_address: 10.9.0.5, aliases: [sql]}}}}
    deploy: {{update_config: {{order: start-first}}}}
  web: {{image: x, networks: {{front: , back: , proxy: {{priority: 1}}}}, links: ["db:store"], ports: [80, "81-89:81"]}}
  sidecar: {{image: x, network_mode: "service:db"}}
{NETWORKS}"""


def test_networks_are_ordered_by_priority_and_name() -> None:
    proxy, back, front = (one.network for one in project(SHOP).services["web"].task_template.container_spec.networks)
    assert (proxy.name, proxy.external, back.internal, front.key) == ("edge", True, True, "front")


def test_links_and_a_shared_network_are_dependencies() -> None:
    services = project(SHOP).services
    assert services["web"].depends_on == (Dependency("db"),)
    assert services["sidecar"].depends_on == (Dependency("db", restart=True),)


def test_a_fixed_address_makes_updates_stop_first() -> None:
    file = project(SHOP)
    assert active_update_config(Service(id="db", spec=file.services["db"])).order is UpdateOrder.STOP_FIRST
    assert "two tasks cannot have the address 10.9.0.5" in file.notes[0]


def test_config_prints_an_equivalent_file() -> None:
    file = project(SHOP)
    assert parse_cluster_file(as_toml(file), environment={}, name="x").services == file.services


def test_inspect_shows_networks() -> None:
    db, web, sidecar = (service_spec_json(spec)["TaskTemplate"] for spec in project(SHOP).services.values())
    assert db["Networks"] == [{"Target": "back", "Aliases": ["sql"], "Addresses": ["10.9.0.5"]}]
    assert (web["Links"], sidecar["NetworkMode"]) == (["db:store"], "service:db")


def test_naming_the_default_network_changes_nothing() -> None:
    named = project("services: {a: {image: x, networks: [default]}}\nnetworks: {default: {driver: overlay}}")
    assert named.services == project("services: {a: {image: x}}").services


@pytest.mark.parametrize("keys", ["network_mode: host", "networks: [back]"])
def test_ports_that_the_engine_cannot_publish_are_reported(keys: str) -> None:
    file = project(f"services: {{a: {{image: x, ports: ['80:80'], {keys}}}}}{NETWORKS}")
    assert file.services["a"].endpoint_spec.ports == ()
    assert file.notes[0].startswith("a: ports are not published because")


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("network_mode: host, networks: [back]", "cannot be combined with networks"),
        ("network_mode: 'service:gone'", "network_mode: no such service: gone"),
        ("network_mode: 'service:a'", "dependency cycle"),
        ("links: [gone]", "links: no such service: gone"),
        ("networks: 3", "must be a list"),
        ("networks: {back: {ipv4_address: ten}}", "invalid IPv4 address 'ten'"),
        ("networks: {back: {ipv4_address: 10.8.0.5}}", "outside the network's subnets"),
        ("networks: {back: {ipv4_address: 10.9.0.5}}, scale: 2", "only one task can run"),
        ("ports: ['89-81:80']", "the range ends before it starts"),
        ("ports: ['80:80', '0.0.0.0:80:81']", "published twice"),
    ],
)
def test_an_invalid_network_setting_is_reported_with_its_line(keys: str, message: str) -> None:
    error = refusal(f"services: {{a: {{image: x, {keys}}}}}{NETWORKS}")
    assert message in error
    assert "line 1" in error
