"""Which numbers `up --free-ports` chooses and keeps."""

import itertools

import pytest

from swarmtui.client.discovery import register_cluster
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.options.service import scaled_spec
from swarmtui.commands.local.ports.moved.apply import with_moved_ports
from swarmtui.commands.local.ports.moved.choose import choose_table
from swarmtui.commands.local.ports.moved.remembered import find_lost_numbers
from swarmtui.commands.local.ports.moved.reservations import open_reservations
from swarmtui.commands.local.temporary.ports import describe_old_ports_left
from swarmtui.datadir.markers.moved_ports import remembered_ports, write_port_table
from swarmtui.host.provision import create
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.image_label import without_image_label
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.platforms import free_ports
from tests.commands.local.temporary.projects import container, read


def choose(file, earlier=None, first=100):
    numbers = itertools.count(first, 100)
    return choose_table(file.services.values(), lambda count: next(numbers), earlier.numbers if earlier else {})


def published(file, table):
    services = with_moved_ports(file, table, {}).services
    return {name: [port.published_port for port in spec.endpoint_spec.ports] for name, spec in services.items()}


def test_a_port_keeps_its_number_over_edits() -> None:
    before = choose(read("services: {db: {image: x, ports: ['5432:5432']}, web: {image: x, ports: ['80:80']}}"))
    edited = read("services: {mail: {image: x, ports: ['25:25']}, renamed: {image: x, ports: ['5432:1']}}")
    table = choose(edited, before, first=900)
    assert published(edited, table) == {"mail": [900], "renamed": [100]}
    assert table.numbers["80"] == (200,)
    assert [change.old for change in table.changes] == [25, 5432]


def test_ports_that_the_file_leaves_open_each_get_a_number() -> None:
    file = read("services: {a: {image: x, ports: ['80']}, b: {image: x, ports: ['80', '0:81']}}")
    assert published(file, choose(file)) == {"a": [100], "b": [200, 300]}


def test_a_line_of_a_procfile_has_room_to_be_scaled_also_from_zero() -> None:
    file = read("web: serve\n", "Procfile")
    stopped = [scaled_spec(file.services["web"], 0)]
    table = choose_table(stopped, lambda count: 100)
    assert table.numbers == {"PORT=5000": tuple(range(100, 110))}
    assert slot_ports(scaled_spec(with_moved_ports(file, table, {}).services["web"], 3)) == [100, 101, 102]


def test_an_inherited_value_never_enters_a_spec_but_tells_the_host_of_a_port() -> None:
    file = read("""
services:
  db: {image: x, ports: ['5432:5432']}
  web: {command: x, environment: {DB_PORT: 5432, PGPORT: 5432}}
""")
    moved = with_moved_ports(file, choose(file), {"DB_HOST": "example.com", "URL": "db://:sesame@localhost:5432"})
    assert container(moved, "web").env == ("DB_PORT=5432", "PGPORT=100")
    assert without_image_label(moved.services["web"].task_template).container_spec.image == ""


def test_only_an_inherited_value_that_cannot_follow_gets_a_warning() -> None:
    file = read("services: {db: {image: x, ports: ['5432:5432']}, web: {command: x}}")
    inherited = {"DSN": "host=localhost port=5432", "OPTIONS": "-p 5432"}
    (warning,) = describe_old_ports_left(with_moved_ports(file, choose(file), inherited), choose(file), inherited)
    assert "web still has 5432 in OPTIONS;" in warning


def test_the_old_number_of_a_replica_is_accepted_after_scaling() -> None:
    file = read("web: serve\n", "Procfile")
    web = scaled_spec(with_moved_ports(file, choose(file), {}).services["web"], 2)
    addresses = [choose(file).address_of(web, number) for number in (4999, 5000, 5001, 5002, 101)]
    assert addresses == ["", "127.0.0.1:100", "127.0.0.1:101", "", "127.0.0.1:101"]


def test_only_a_number_that_is_used_and_taken_is_lost() -> None:
    file = read("web: serve\napi: serve\n", "Procfile")
    lost = find_lost_numbers(choose(file), file.services.values(), lambda port: port not in (101, 200))
    assert lost == {"PORT=5100": "api"}


def test_the_numbers_of_a_stopped_cluster_are_avoided(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    file = read("web: serve\n", "Procfile")
    manifest = create.create_cluster(file, tmp_path)
    table = PortTable({"all but a few": tuple(port for port in free_ports.DRAWN_PORTS if port % 10)})
    write_port_table(tmp_path / ".swarmtui", manifest.id, table)
    register_cluster(tmp_path / ".swarmtui")
    assert int(manifest.nodes[0].address.rpartition(":")[2]) in remembered_ports()
    monkeypatch.setattr(free_ports, "PORT_DRAWS_MAX", 10_000)
    with open_reservations() as reservations:
        assert reservations.reserve_range(1) % 10 == 0
    (tmp_path / "other").mkdir()
    assert create.create_cluster(file, tmp_path / "other").nodes[0].address.endswith("0")


async def test_an_invalid_value_of_the_variable_is_refused(run_command, empty, tmp_path) -> None:
    (tmp_path / "Procfile").write_text("web: serve\n")
    run_command.environment["SWARMTUI_FREE_PORTS"] = "yes"
    with pytest.raises(WrongUsage, match="invalid SWARMTUI_FREE_PORTS 'yes'"):
        await run_command("up -d")
    assert not empty.created
