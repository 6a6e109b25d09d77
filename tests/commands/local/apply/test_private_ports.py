"""Which of a container's private ports stay when its file changes."""

import pytest

from swarmtui.commands.local.apply.private_ports import with_stored_ports
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec
from swarmtui.objects.states import PublishMode

PRIVATE = PortConfig(target_port=8125, published_port=19885, publish_mode=PublishMode.INGRESS, address="127.0.0.1")
UDP = PortConfig(target_port=8125, published_port=8125, protocol="udp", publish_mode=PublishMode.HOST)


def with_ports(ports):
    return ServiceSpec(name="statsd", endpoint_spec=EndpointSpec(ports))


@pytest.mark.parametrize(
    ("stored", "wanted", "result"),
    [
        ((PRIVATE,), (), (PRIVATE,)),
        ((PRIVATE,), (UDP,), (UDP,)),
        ((PRIVATE,), (UDP, PRIVATE), (UDP, PRIVATE)),
        ((UDP, PRIVATE), (UDP,), (UDP, PRIVATE)),
    ],
    ids=["no longer needed", "the file now says UDP", "still needed", "the container would be replaced only for that"],
)
def test_a_private_port_stays_unless_the_file_corrects_it(stored, wanted, result):
    assert with_stored_ports(with_ports(wanted), with_ports(stored)).endpoint_spec.ports == result
