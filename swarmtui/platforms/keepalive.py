"""Makes the kernel close a TCP connection whose packets are being dropped."""

import socket
import sys

SILENCE_MAX_S = 2
DARWIN_TCP_KEEPALIVE = 0x10  # netinet/tcp.h: idle seconds before the first probe
DARWIN_TCP_RXT_CONNDROPTIME = 0x80  # netinet/tcp.h: seconds of retransmissions before the connection is dropped


def keepalive_options() -> list[tuple[int, int, int]]:
    """Return `setsockopt` arguments that make a connection fail after about `SILENCE_MAX_S` without an ACK.

    TCP doubles the time between retransmissions. After a one-minute outage, an old connection can therefore stall for
    another minute, while a new one works at once. The peer's kernel sends the ACKs, so a busy or paused process keeps
    its connections for as long as their buffers have room.
    """
    tcp = {socket.TCP_KEEPINTVL: 1, socket.TCP_KEEPCNT: 1}
    if sys.platform == "linux":
        tcp |= {socket.TCP_KEEPIDLE: SILENCE_MAX_S, socket.TCP_USER_TIMEOUT: SILENCE_MAX_S * 1000}
    else:
        tcp |= {DARWIN_TCP_KEEPALIVE: SILENCE_MAX_S, DARWIN_TCP_RXT_CONNDROPTIME: SILENCE_MAX_S}
    return [(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1), *((socket.IPPROTO_TCP, *option) for option in tcp.items())]
