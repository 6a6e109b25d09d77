"""Delays the packets that a network namespace sends to some addresses. Runs in a helper container, on Linux.

Each peer gets a TUN device, and a route through it. What arrives there is sent to the real device after the delay.
Devices and routes disappear with this process, so a helper that dies blocks nothing.

Each line of input is a JSON object that maps all delayed addresses to a delay and a jitter in seconds. It is answered
by the line `[]`. Other lines of output hold the two addresses of a TCP connection that was delayed since then.
"""

import fcntl
import json
import os
import random
import select
import socket
import struct
import sys
import time
from collections import deque
from contextlib import suppress

QUEUE_PACKETS_MAX = 10_000  # for one peer; further packets are dropped, as by a router
READ_PACKETS_MAX = 64  # at one time, so that due packets are not held up
RETRY_S = 0.05
REPORTED_MAX = 10_000  # connections, between two lines of input

# From linux/if_tun.h, sockios.h, rtnetlink.h, if_link.h and asm/socket.h
TUNSETIFF = 0x400454CA
IFF_TUN = 0x1
IFF_NO_PI = 0x1000
IFF_UP = 0x1
SIOCGIFMTU = 0x8921
SO_BINDTODEVICE = 25
AF_NETLINK = 16
NLMSG_ERROR = 2
RTM_SETLINK = 19
RTM_NEWROUTE = 24
RTM_GETROUTE = 26
NLM_F_REQUEST = 0x1
NLM_F_ACK = 0x4
NLM_F_CREATE = 0x400
RTA_DST = 1
RTA_OIF = 4
RTA_PREFSRC = 7
RT_TABLE_MAIN = 254
RTPROT_STATIC = 4
RT_SCOPE_LINK = 253
RTN_UNICAST = 1
IFLA_MTU = 4
IFLA_TXQLEN = 13

HEADER = struct.Struct("IHHII")
ROUTE = struct.Struct("8BI")
LINK = struct.Struct("BxHiII")
TCP_HEADER = struct.Struct("!HH8xBB")  # the ports, the header's length and the flags
TCP_SYN = 0x2


def _attribute(kind: int, value: bytes | int) -> bytes:
    data = struct.pack("I", value) if isinstance(value, int) else value
    return struct.pack("HH", 4 + len(data), kind) + data  # all values here have a multiple of four bytes


def _ask_kernel(kind: int, flags: int, body: bytes) -> bytes:
    """Send a netlink request, and return the body of the answer. Raises OSError."""
    with socket.socket(AF_NETLINK, socket.SOCK_RAW) as netlink:
        netlink.send(HEADER.pack(HEADER.size + len(body), kind, NLM_F_REQUEST | flags, 1, 0) + body)
        answer = netlink.recv(65536)
    if HEADER.unpack_from(answer)[1] == NLMSG_ERROR:
        error = -struct.unpack_from("i", answer, HEADER.size)[0]
        if error:  # 0 is an acknowledgement
            raise OSError(error, os.strerror(error))
    return answer[HEADER.size :]


def _route_to(family: int, peer: bytes) -> bytes:
    route = ROUTE.pack(family, 8 * len(peer), 0, 0, RT_TABLE_MAIN, RTPROT_STATIC, RT_SCOPE_LINK, RTN_UNICAST, 0)
    return route + _attribute(RTA_DST, peer)


def _find_route(family: int, peer: bytes) -> tuple[int, bytes]:
    """Return the device and the source address of the packets to this peer."""
    rest = _ask_kernel(RTM_GETROUTE, 0, _route_to(family, peer))[ROUTE.size :]
    attributes = {}
    while rest:
        length, kind = struct.unpack_from("HH", rest)
        attributes[kind] = rest[4:length]
        rest = rest[(length + 3) & ~3 :]  # Attributes are padded to four bytes.
    return struct.unpack("I", attributes[RTA_OIF])[0], attributes[RTA_PREFSRC]


def _tcp_ports(packet: bytes) -> tuple[int, int] | None:
    """Return the source and destination port of an IPv4 or IPv6 packet, or None unless it has TCP data or a SYN."""
    if packet[0] >> 4 == 4:  # IPv4
        protocol = packet[9]
        start = 4 * (packet[0] & 0xF)
    else:
        protocol = packet[6]
        start = 40
    if protocol != socket.IPPROTO_TCP or len(packet) < start + TCP_HEADER.size:
        return None
    source, destination, offset, flags = TCP_HEADER.unpack_from(packet, start)
    has_data = len(packet) > start + 4 * (offset >> 4)
    return (source, destination) if has_data or flags & TCP_SYN else None


class PacketQueue:
    """The packets on their way to one address. They keep their order, whatever the jitter."""

    def __init__(self, address: str) -> None:
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        self.address = address
        self.packed_address = socket.inet_pton(family, address)
        self.delay_s = self.jitter_s = 0.0
        self.queue: deque[tuple[float, bytes]] = deque()  # each packet with the time at which it is due
        self.reported_ports: set[tuple[int, int]] = set()  # the connections already printed, by their two ports
        device, source = _find_route(family, self.packed_address)
        while socket.if_indextoname(device).startswith("delay"):  # the previous helper is about to end
            time.sleep(RETRY_S)
            device, source = _find_route(family, self.packed_address)
        self.source = socket.inet_ntop(family, source)
        name = socket.if_indextoname(device).encode()
        self.sender = socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW)
        self.sender.setsockopt(socket.SOL_SOCKET, SO_BINDTODEVICE, name)
        self.sender.setblocking(False)
        mtu = struct.unpack_from("i", fcntl.ioctl(self.sender, SIOCGIFMTU, struct.pack("40s", name)), 16)[0]
        self.tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        created = fcntl.ioctl(self.tun, TUNSETIFF, struct.pack("16sH22x", b"delay%d", IFF_TUN | IFF_NO_PI))
        index = socket.if_nametoindex(created[:16].rstrip(b"\0").decode())
        settings = _attribute(IFLA_MTU, mtu) + _attribute(IFLA_TXQLEN, QUEUE_PACKETS_MAX)
        _ask_kernel(RTM_SETLINK, NLM_F_ACK, LINK.pack(0, 0, index, IFF_UP, IFF_UP) + settings)
        route = _route_to(family, self.packed_address) + _attribute(RTA_OIF, index) + _attribute(RTA_PREFSRC, source)
        _ask_kernel(RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE, route)

    def fileno(self) -> int:
        return self.tun

    def receive(self) -> None:
        """Read waiting packets from the TUN device, and queue them with their delay."""
        with suppress(BlockingIOError):
            for _ in range(READ_PACKETS_MAX):
                packet = os.read(self.tun, 65536)
                # The kernel also sends IPv6 multicasts to a new device, so check the destination address. It is at
                # offset 16 in an IPv4 header, and at 24 in an IPv6 header.
                if self.packed_address in (packet[16:20], packet[24:40]) and len(self.queue) < QUEUE_PACKETS_MAX:
                    delay_s = self.delay_s + random.uniform(-1, 1) * self.jitter_s
                    self.queue.append((time.monotonic() + delay_s, packet))
                    self._report(_tcp_ports(packet))

    def _report(self, ports: tuple[int, int] | None) -> None:
        if ports is not None and ports not in self.reported_ports and len(self.reported_ports) < REPORTED_MAX:
            self.reported_ports.add(ports)
            print(json.dumps([[self.source, ports[0]], [self.address, ports[1]]]), flush=True)

    def send_due(self, now: float) -> None:
        while self.queue and self.queue[0][0] <= now:
            with suppress(OSError):  # the packet is lost, as during a cut
                self.sender.sendto(self.queue.popleft()[1], (self.address, 0))

    def close(self) -> None:
        self.receive()
        self.send_due(float("inf"))
        os.close(self.tun)
        self.sender.close()


def _set_delays(peers: dict[str, PacketQueue], delays: dict[str, list[float]]) -> None:
    for address in peers.keys() - delays.keys():
        peers.pop(address).close()
    for address, (delay_s, jitter_s) in delays.items():
        peer = peers[address] = peers.get(address) or PacketQueue(address)
        peer.delay_s = delay_s
        peer.jitter_s = jitter_s
        peer.reported_ports = set()


def main() -> None:
    peers: dict[str, PacketQueue] = {}
    while True:
        due = [peer.queue[0][0] for peer in peers.values() if peer.queue]
        timeout_s = max(0.0, min(due) - time.monotonic()) if due else None
        readable = select.select([sys.stdin, *peers.values()], [], [], timeout_s)[0]
        for peer in peers.values():
            if peer in readable:
                peer.receive()
            peer.send_due(time.monotonic())
        if sys.stdin in readable:
            line = sys.stdin.readline()  # the next one is sent only after the answer, so none stays in the buffer
            _set_delays(peers, json.loads(line or "{}"))
            if not line:
                return
            print("[]", flush=True)


if __name__ == "__main__":
    main()
