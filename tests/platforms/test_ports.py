"""Finding out whether a port is taken does not disturb the program that has it."""

import socket

import pytest

from swarmtui.platforms import sock_diag
from swarmtui.platforms.ports import has_listener
from tests.support.ports import free_port, needs_ipv6
from tests.support.tiers import linux_only

pytestmark = linux_only("a list of all sockets")


@pytest.mark.parametrize(
    ("bound", "asked", "is_found"),
    [
        ("127.0.0.1", "127.0.0.1", True),
        ("127.0.0.1", "0.0.0.0", True),
        ("127.0.0.1", "::1", False),
        ("127.0.0.2", "127.0.0.1", False),
        pytest.param("::1", "::1", True, marks=needs_ipv6),
        pytest.param("::1", "::", True, marks=needs_ipv6),
        pytest.param("::1", "0.0.0.0", False, marks=needs_ipv6),
    ],
)
def test_a_listener_is_found_at_its_address_and_gets_no_connection(bound: str, asked: str, is_found: bool) -> None:
    port = free_port()
    with socket.create_server((bound, port), family=socket.AF_INET6 if ":" in bound else socket.AF_INET) as listener:
        assert has_listener(port, [asked]) == is_found
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert not has_listener(port, [asked])


@linux_only("its list of listeners")
def test_the_kernel_selects_the_listeners_of_one_port() -> None:
    with socket.create_server(("127.0.0.1", 0)) as wanted, socket.create_server(("127.0.0.1", 0)):
        port = wanted.getsockname()[1]
        assert {listener.port for listener in sock_diag.listeners(port)} == {port}
