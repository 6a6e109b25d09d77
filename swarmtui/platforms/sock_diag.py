"""Queries Linux's TCP sockets through netlink, as `ss` does; see sock_diag(7). This needs no privileges.

Finding one socket takes microseconds, whereas /proc/net/tcp lists them all. Every query raises OSError if the kernel
lacks this interface.
"""

import errno
import os
import socket
import struct
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from typing import NamedTuple

from swarmtui.platforms.ip_addresses import unmap_ipv4

Address = tuple[str, int]

AF_NETLINK = 16
NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NLM_F_REQUEST = 0x1
NLM_F_DUMP = 0x300
NLMSG_ERROR = 2
NLMSG_DONE = 3
TCP_ESTABLISHED = 1
TCP_CLOSE_WAIT = 8
TCP_LISTEN = 10
SENDING_EOF = (4, 9, 11)  # FIN_WAIT1, LAST_ACK and CLOSING: an end-of-file waits for its acknowledgement
ANY_STATE = NO_COOKIE = 0xFFFFFFFF
REPLY_BYTES_MAX = 64 * 1024

_HEADER = struct.Struct("=IHHII")  # nlmsghdr
_REQUEST = struct.Struct("=BBxxI36sIII")  # inet_diag_req_v2
_REPLY = struct.Struct("=BBxx36s16xIIII")  # inet_diag_msg
_ENDS = struct.Struct("!HH16s16s")  # the start of inet_diag_sockid


class Socket(NamedTuple):
    """A TCP socket. `inode` is 0 if no process has it open."""

    local: Address
    remote: Address
    state: int
    uid: int
    inode: int
    unacknowledged: int = 0  # the bytes that it has sent or queued, counting an end-of-file as one
    unread: int = 0  # the bytes that it has received; of a listener, the connections that wait to be accepted

    @property
    def address(self) -> str:
        return self.local[0]

    @property
    def port(self) -> int:
        return self.local[1]

    @property
    def is_listening(self) -> bool:
        return self.state == TCP_LISTEN

    @property
    def is_sending_eof(self) -> bool:
        return self.state in SENDING_EOF


@cache
def is_available() -> bool:
    """Whether this works. Some kernels accept the request but list no TCP sockets, so this tries a real one."""
    if sys.platform == "linux":
        with suppress(OSError), socket.create_server(("127.0.0.1", 0)) as listener:
            return any(tcp_socket.local == listener.getsockname() for tcp_socket in _list(1 << TCP_LISTEN))
    return False


def find(local: Address, remote: Address) -> Socket | None:
    """Return the socket that is connected between these addresses, if there is one."""
    family = socket.AF_INET6 if ":" in local[0] else socket.AF_INET
    ends = _ENDS.pack(local[1], remote[1], socket.inet_pton(family, local[0]), socket.inet_pton(family, remote[0]))
    try:
        tcp_socket = next(_query(family, ANY_STATE, ends, NLM_F_REQUEST), None)
    except FileNotFoundError:
        return None
    return None if tcp_socket is None or tcp_socket.is_listening else tcp_socket


def open_sockets() -> list[Socket]:
    """Return all listening and connected sockets."""
    return _list(1 << TCP_ESTABLISHED | 1 << TCP_LISTEN)


def listeners(port: int = 0) -> list[Socket]:
    """Return the listeners, or with `port` only those that the kernel selects for it."""
    return _list(1 << TCP_LISTEN, _ENDS.pack(port, 0, b"", b""))


def connections() -> list[Socket]:
    """Return the connected sockets that have not been closed on their own side."""
    return _list(1 << TCP_ESTABLISHED | 1 << TCP_CLOSE_WAIT)


def _list(states: int, ends: bytes = b"") -> list[Socket]:
    families = (socket.AF_INET, socket.AF_INET6)
    flags = NLM_F_REQUEST | NLM_F_DUMP
    return [*_query(family, states, ends, flags) for family in families]


def _query(family: int, states: int, ends: bytes, flags: int) -> Iterator[Socket]:
    """Yield the matching sockets. `states` has a bit for each TCP state, and `ends` selects by port and address."""
    request = _REQUEST.pack(family, socket.IPPROTO_TCP, states, ends, 0, NO_COOKIE, NO_COOKIE)
    with socket.socket(AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as link:
        link.send(_HEADER.pack(_HEADER.size + len(request), SOCK_DIAG_BY_FAMILY, flags, 0, 0) + request)
        while True:
            for kind, body in _split_messages(link.recv(REPLY_BYTES_MAX)):
                if kind in (NLMSG_ERROR, NLMSG_DONE):
                    if code := -struct.unpack_from("=i", body)[0]:
                        raise OSError(code, os.strerror(code))
                    return
                yield _parse_socket(body)


def _split_messages(reply: bytes) -> Iterator[tuple[int, bytes]]:
    offset = 0
    while offset < len(reply):
        length, kind, *_ = _HEADER.unpack_from(reply, offset)
        if length < _HEADER.size:
            raise OSError(errno.EPROTO, os.strerror(errno.EPROTO))
        yield kind, reply[offset + _HEADER.size : offset + length]
        offset += (length + 3) & ~3  # Messages are padded to four bytes.


def _parse_socket(body: bytes) -> Socket:
    family, state, ends, unread, unacknowledged, uid, inode = _REPLY.unpack_from(body)
    local_port, remote_port, local, remote = _ENDS.unpack(ends)
    size = 4 if family == socket.AF_INET else 16
    local, remote = (unmap_ipv4(socket.inet_ntop(family, packed[:size])) for packed in (local, remote))
    addresses = (local, local_port), (remote, remote_port)
    return Socket(*addresses, state, uid, inode, unacknowledged, unread)
