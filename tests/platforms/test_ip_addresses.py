"""The spelling of a socket's address."""

import pytest

from swarmtui.platforms.ip_addresses import unmap_ipv4
from swarmtui.util import loopback


@pytest.mark.parametrize("address", ["::ffff:127.0.0.1", "::127.0.0.1", "::ffff:7f00:1"])
def test_a_mapped_address_is_its_ipv4_address(address):
    assert unmap_ipv4(address) == "127.0.0.1"
    assert loopback.reaches(address)


@pytest.mark.parametrize("address", ["::", "::1", "0.0.0.0", "fe80::1%lo0", "::1:2:3"])
def test_other_addresses_stay(address):
    assert unmap_ipv4(address) == address
