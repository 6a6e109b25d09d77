"""Sums up the kernel's sockets of one port. Does no I/O."""

from collections.abc import Callable, Iterable

from swarmtui.health.ports.history import PortFacts
from swarmtui.platforms.sock_diag import TCP_CLOSE_WAIT, TCP_ESTABLISHED, Socket


def sum_up_port(port: int, sockets: Iterable[Socket], is_reachable: Callable[[str], bool]) -> PortFacts:
    """`is_reachable` says whether the port's callers can reach a local address."""
    of_port = [socket for socket in sockets if socket.port == port]
    listeners = [socket for socket in of_port if socket.is_listening]
    reachable = [listener for listener in listeners if is_reachable(listener.address)]
    # A caller that has given up stays in the queue, in CLOSE_WAIT. A socket gets its inode when it is accepted.
    connections = [socket for socket in of_port if socket.state in (TCP_ESTABLISHED, TCP_CLOSE_WAIT)]
    accepted = [socket for socket in connections if socket.inode and socket.state == TCP_ESTABLISHED]
    has_queue = any(listener.unread for listener in listeners)
    return PortFacts(
        address=min((listener.address for listener in reachable or listeners), default=""),
        is_reachable=bool(reachable),
        connections=sum(is_reachable(socket.address) for socket in accepted),
        waiting_callers=frozenset(socket.remote for socket in connections if has_queue and not socket.inode),
    )
