"""Makes the kernel ignore the packets of one TCP connection, as if the network dropped them. Linux only."""

import select
import socket
import sys
from contextlib import suppress
from typing import Any, Protocol

from swarmtui.platforms import sock_diag

IP_MINTTL = 21  # linux/in.h
IPV6_MINHOPCOUNT = 73  # linux/in6.h
TTL_MAX = 255  # As a minimum TTL, this rejects every packet, because packets are sent with a TTL of 64.
PROBE_S = 1


class _Socket(Protocol):
    @property
    def family(self) -> int: ...
    def getsockname(self) -> Any: ...
    def getpeername(self) -> Any: ...
    def fileno(self) -> int: ...
    def setsockopt(self, level: int, option: int, value: int, /) -> None: ...


def set_packets_ignored(connected: _Socket, is_ignored: bool) -> None:
    """Start or stop ignoring a socket's incoming packets, so that the peer's keepalive and TCP_USER_TIMEOUT expire.

    TCP retransmits ignored packets, but not a reset. The socket therefore sends keepalives afterwards, so that a peer
    that has closed the connection sends a new reset.
    """
    if sys.platform == "linux":
        is_ipv6 = connected.family == socket.AF_INET6
        level, option = (socket.IPPROTO_IPV6, IPV6_MINHOPCOUNT) if is_ipv6 else (socket.IPPROTO_IP, IP_MINTTL)
        with suppress(OSError):  # If this fails, packets keep arriving. `relay` still holds back their data.
            connected.setsockopt(level, option, TTL_MAX if is_ignored else 0)
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, PROBE_S)
            connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, not is_ignored)
            # Acknowledge now what has arrived, or `may_have_ignored_data` would take it for ignored data.
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)


def may_have_ignored_data(connected: _Socket, *, or_eof: bool = False) -> bool:
    """Whether the peer may have sent data that this socket has ignored, or may have given up on the connection.

    With `or_eof`, an ignored end-of-file counts too. The answer comes from the peer's own socket, which is visible only
    if it is in this network namespace. If it cannot be found, the answer is True.
    """
    if sys.platform == "linux":
        if not or_eof and connected.fileno() >= 0 and has_peer_closed(connected):
            return False  # all its data has arrived
        with suppress(OSError):
            peer = sock_diag.find(connected.getpeername()[:2], connected.getsockname()[:2])
            if peer is None:
                return True
            uncounted_bytes = 1 if peer.is_sending_eof and not or_eof else 0  # An end-of-file counts as one byte.
            return peer.unacknowledged > uncounted_bytes
    return sys.platform == "linux"


def has_peer_closed(connected: _Socket) -> bool:
    """Whether an end-of-file or a reset has arrived, even behind unread data.

    This sees only what has arrived, so it misses a close while the socket's packets are being ignored.
    """
    if sys.platform == "linux":
        poll = select.poll()
        poll.register(connected.fileno(), select.POLLRDHUP)
        return bool(poll.poll(0))
    else:  # noqa: RET505
        return False
