"""`config` prints a cluster.toml that is equivalent to the project."""

import attrs
import pytest

from swarmtui.project.cluster_file import ClusterFile, parse_cluster_file
from swarmtui.project.export.cluster_toml import as_toml, effective_tables
from tests.objects.project_files import project

PROJECTS = {
    "compose.yaml": """
        name: shop
        x-swarmtui: {managers: 3, raft: {heartbeat: 50ms}}
        x-common: &common {restart: on-failure:3, environment: {VERSION: 3.10, PRICE: "5$$", SLOT: "{{.Task.Slot}}"}}
        services:
          web:
            <<: *common
            build: .
            x-swarmtui: {command: "serve --port $PORT"}
            x-mine: [1]
            ports: ["8000", {published: 8001, target: 81}]
            depends_on: {job: {condition: service_completed_successfully}}
            deploy: {resources: {reservations: {cpus: 0.50}}}
          job: {command: [sh, -c, "echo $$HOME"], working_dir: sub, networks: [back]}
        networks: {back: }
        """,
    "Procfile": "web: serve $PORT '{{x}}'\nworker: work\n",
    "cluster.toml": """
        [nodes.a]
        role = "manager"
        labels = { zone = "z" }
        [services.web]
        command = 'serve "two words"'
        environment = ["A=1", "B"]
        """,
}


def compared(file: ClusterFile) -> ClusterFile:
    return attrs.evolve(file, notes=(), has_explicit_nodes=True)


@pytest.mark.parametrize("name", PROJECTS)
def test_the_exported_cluster_toml_parses_to_the_same_project(name: str) -> None:
    file = project(PROJECTS[name], names=(name,), B="from here")
    again = parse_cluster_file(as_toml(file), environment={"B": "from here"}, name="other")
    assert compared(again) == compared(file)
    assert again.notes == ()
    assert as_toml(again) == as_toml(file)


def test_exported_volume_settings_move_to_the_top_level() -> None:
    file = project(
        "services: {db: {image: x, volumes: [a:/a, b:/b, c:/c, d:/d]}}\n"
        "volumes: {a: {driver: local}, b: {name: shared}, c: {external: true}, d: {driver_opts: {type: tmpfs}}}"
    )
    tables = effective_tables(file)
    assert tables["services"]["db"]["volumes"] == [
        "a:/a",
        {"type": "volume", "source": "shared", "target": "/b"},
        {"type": "volume", "source": "c", "target": "/c", "external": True},
        {"type": "volume", "source": "d", "target": "/d"},
    ]
    assert tables["volumes"] == {"shared": {"name": "shared"}, "d": {"driver_opts": {"type": "tmpfs"}}}
    assert parse_cluster_file(as_toml(file), environment={}, name="other").services == file.services


@pytest.mark.parametrize("other", ["image: x", "command: x"])
def test_a_volume_is_not_confused_with_one_whose_key_is_its_name(other: str) -> None:
    file = project(
        f"services: {{one: {{image: x, volumes: [a:/a]}}, two: {{{other}, volumes: [b:/b]}}}}\n"
        "volumes: {a: {name: b}, b: }"
    )
    assert parse_cluster_file(as_toml(file), environment={}, name="other").services == file.services
