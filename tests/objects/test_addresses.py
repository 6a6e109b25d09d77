"""The address by which tasks and the console reach a service."""

import pytest

from swarmtui.objects.addresses import published_address, published_addresses
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec


@pytest.mark.parametrize(
    ("ports", "address"),
    [
        ((PortConfig(8080), PortConfig(9090)), "127.0.0.1:8080"),
        ((PortConfig(8080, 80, address="127.0.0.2"),), "127.0.0.2:8080"),
        ((PortConfig(8080, 80, address="::1"),), "[::1]:8080"),
        ((PortConfig(5353, 53, "udp"), PortConfig(8080, 80)), "127.0.0.1:8080"),
        ((PortConfig(5353, 53, "udp"),), "127.0.0.1:5353"),
    ],
)
def test_tasks_get_the_same_address_as_the_port_command_prints(ports: tuple[PortConfig, ...], address: str) -> None:
    spec = ServiceSpec("db", endpoint_spec=EndpointSpec(ports))
    assert published_addresses([spec, ServiceSpec("worker")]) == {"db": address}
    assert address == (published_address(spec, None) or published_address(spec, None, "udp"))
