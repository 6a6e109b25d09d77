"""How `up` chooses the ports that a Compose file leaves open."""

import errno
import json
from collections.abc import Collection, Mapping

import pytest

from swarmtui.commands.cluster.services.port_ranges import choose_ports, refuse_port_conflicts
from swarmtui.commands.framework.docker_text import format_ports
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import PublishMode
from tests.objects.project_files import project

Specs = Mapping[str, ServiceSpec]


def up(
    *ports: object, before: Mapping[str, ServiceSpec] = {}, errors: Mapping[int, int] = {}, lost: Collection[int] = ()
) -> Specs:
    """Choose the ports for a file with one service for each of `ports`."""
    services = {f"s{number}": {"image": "x", "ports": port} for number, port in enumerate(ports)}
    existing = [Service(id=name, spec=spec, file_spec=spec) for name, spec in before.items()]
    wanted = project(json.dumps({"services": services})).services
    return choose_ports(wanted, existing, lost, lambda port: errors.get(port.published_port, 0))[0]


def numbers(specs: Specs) -> list[int]:
    return [port.published_port for spec in specs.values() for port in spec.endpoint_spec.ports]


@pytest.mark.parametrize("port", ["8080", {"target": 8080}])
def test_a_lone_port_keeps_its_number_if_it_is_free(port: object) -> None:
    assert up(port) == up("8080:8080")
    assert numbers(up(port, port)) == [8080, 30000]
    assert numbers(up(port, "8080:80")) == [30000, 8080]
    assert numbers(up(port, errors={8080: errno.EADDRINUSE})) == [30000]


@pytest.mark.parametrize("port", ["0:80", "127.0.0.1::80", {"target": 80, "published": 0}])
def test_an_ephemeral_port_does_not_take_the_containers_number(port: object) -> None:
    first = up(port, port)
    assert numbers(first) == [30000, 30001]
    assert up(port, port, before=first) == first


def test_an_ephemeral_port_stays_where_version_0_5_0_published_it() -> None:
    assert up("127.0.0.1::80", before=up("80:80")) == up("80:80")


def test_a_port_is_chosen_from_a_range() -> None:
    long = {"target": 80, "published": "8000-8009"}
    assert numbers(up("8000-8009:80", long, errors={8001: errno.EADDRINUSE})) == [8000, 8002]


def test_a_chosen_port_is_kept_until_another_program_takes_it() -> None:
    first = up("8080", "8080")
    assert up("8080", "8080", before=first, errors=dict.fromkeys(numbers(first), errno.EADDRINUSE)) == first
    assert numbers(up("8080", "8080", before=first, lost={30000})) == [8080, 30001]
    assert numbers(up("8080", before=up("9000:8080"))) == [8080]


@pytest.mark.parametrize(("error", "mode"), [(errno.EACCES, PublishMode.HOST), (0, PublishMode.INGRESS)])
def test_the_engine_publishes_a_port_that_we_may_not_bind(error: int, mode: PublishMode) -> None:
    (port,) = up("80:80", errors={80: error})["s0"].endpoint_spec.ports
    assert (port.published_port, port.publish_mode, port.address) == (80, mode, "")


@pytest.mark.parametrize(
    ("ports", "shown"),
    [
        (["7000-7200:8000-8200"], "*:7000-7200->8000-8200/tcp"),
        (["127.0.0.1:80:80", "[::1]:80:80"], "*:80->80/tcp, [::1]:80->80/tcp"),
        (["80:80", "80:80", "80:80/tcp"], "*:80->80/tcp"),
    ],
)
def test_port_ranges_two_addresses_and_duplicates_are_accepted(ports: list[str], shown: str) -> None:
    assert format_ports(up(ports)["s0"].endpoint_spec) == shown


def up_processes(*ports: object, before: Mapping[str, ServiceSpec] = {}, skip: int = 0) -> Specs:
    services = {f"s{number}": {"command": "x", "ports": [port]} for number, port in enumerate(ports)}
    existing = [Service(id=name, spec=spec, file_spec=spec) for name, spec in before.items()]
    wanted = project(json.dumps({"services": services})).services
    refuse_port_conflicts(wanted)
    return choose_ports(wanted, existing, (), lambda port: 0, skip)[0]


@pytest.mark.parametrize("port", ["0:auto", "127.0.0.1::auto", "127.0.0.1:0:auto/tcp", {"published": 0}])
@pytest.mark.parametrize("skip", [0, 700])
def test_a_process_gets_a_free_port_and_keeps_it(port: object, skip: int) -> None:
    first = up_processes(port, port, skip=skip)
    assert numbers(first) == [30000 + skip, 30001 + skip]
    assert up_processes(port, port, before=first, skip=55) == first


def test_a_process_gets_the_first_free_port_of_a_range() -> None:
    assert numbers(up_processes("8000-8009:auto", "8000:auto", "8000-8009:81", skip=5)) == [8001, 8000, 8002]


def test_processes_with_free_published_ports_still_cannot_listen_on_the_same_port() -> None:
    with pytest.raises(CommandFailed, match='both need port 80; use "0:auto"'):
        up_processes("0:80", "0:80")
