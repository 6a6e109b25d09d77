"""Reads the TCP sockets of a process's network namespace from /proc. Finds none on other systems than Linux."""

import socket
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from swarmtui.platforms.ip_addresses import unmap_ipv4
from swarmtui.platforms.sock_diag import SENDING_EOF, Address, Socket

# The states, as /proc/net writes them
ESTABLISHED = "01"
SYN_SENT = "02"
CLOSE_WAIT = "08"
LISTEN = "0A"

# The columns of a table of sockets
LOCAL = 1
REMOTE = 2
STATE = 3
QUEUES = 4
UID = 7
INODE = 9

TABLES = ("tcp", "tcp6")
HEADING = "local_address"  # in the first line of each table

# The columns of the "Tcp:" lines in /proc/net/snmp
_ACTIVE_OPENS = 5
_PASSIVE_OPENS = 6
_RETRANSMITTED = 12
_SENT_RESETS = 14


class Counters(NamedTuple):
    """Numbers that change when a namespace gains or loses a TCP socket, or gets a caller. They are cheap to read."""

    socket_counts: tuple[int, ...]  # of each of the TABLES
    passive_opens: int  # the callers that were queued
    sent_resets: int  # includes the callers that were refused

    @property
    def used_tables(self) -> list[str]:
        return [table for table, count in zip(TABLES, self.socket_counts, strict=True) if count]


def read_rows(table: str, process: int | str = "self") -> Iterator[list[str]]:
    """Yield the columns of each socket in one of the TABLES, for the network namespace of `process`."""
    with suppress(OSError), open(f"/proc/{process}/net/{table}", encoding="ascii") as lines:
        next(lines, "")
        yield from map(str.split, lines)


def parse_address(column: str) -> Address:
    """Parse a hexadecimal `ADDRESS:PORT` column. Each 32-bit word of the address is in this machine's byte order."""
    words, _, port = column.partition(":")
    packed = b"".join(struct.pack("=I", word) for (word,) in struct.iter_unpack(">I", bytes.fromhex(words)))
    family = socket.AF_INET if len(packed) == 4 else socket.AF_INET6
    return unmap_ipv4(socket.inet_ntop(family, packed)), int(port, 16)


def parse_sockets(rows: Iterable[list[str]]) -> list[Socket]:
    """Return the listeners among these rows, and the connections that have not been closed on their own side."""
    sockets = []
    for row in rows:
        if len(row) > INODE and row[STATE] in (LISTEN, ESTABLISHED, CLOSE_WAIT):
            addresses = parse_address(row[LOCAL]), parse_address(row[REMOTE])
            queues = (int(size, 16) for size in row[QUEUES].split(":"))
            sockets.append(Socket(*addresses, int(row[STATE], 16), int(row[UID]), int(row[INODE]), *queues))
    return sockets


def read_sockets(pid: int, tables: Iterable[str]) -> list[Socket]:
    """Like `parse_sockets`, for the network namespace of a process. Blocks for some milliseconds for each table."""
    return parse_sockets(row for table in tables for row in read_rows(table, pid))


def read_counters(pid: int) -> Counters | None:
    """Return the counters of a process's network namespace, or None if the process is gone."""
    tcp = _read_line(pid, "snmp", "Tcp:")
    if not tcp:
        return None
    lines = (_read_line(pid, "sockstat", "TCP:"), _read_line(pid, "sockstat6", "TCP6:"))
    counts = tuple(int(words[words.index("inuse") + 1]) if words else 0 for words in lines)
    return Counters(counts, int(tcp[_PASSIVE_OPENS]), int(tcp[_SENT_RESETS]))


def open_connections(pid: int) -> list[tuple[Address, Address, bool]]:
    """Return each open connection's local and remote address, and whether a connect or data is waiting. Blocks."""
    connections = []
    for table in TABLES:
        for row in read_rows(table, pid):
            if row[STATE] == LISTEN:
                continue
            eof_bytes = 1 if int(row[STATE], 16) in SENDING_EOF else 0  # An end-of-file counts as one queued byte.
            queued_bytes = int(row[QUEUES].partition(":")[0], 16)
            is_waiting = row[STATE] == SYN_SENT or queued_bytes > eof_bytes
            if is_waiting or row[STATE] == ESTABLISHED:
                connections.append((parse_address(row[LOCAL]), parse_address(row[REMOTE]), is_waiting))
    return connections


def count_attempts(pid: int) -> int:
    """Return the namespace's connects plus its retransmissions, or 0 if it is gone. Faster than listing sockets."""
    tcp = _read_line(pid, "snmp", "Tcp:")
    return int(tcp[_ACTIVE_OPENS]) + int(tcp[_RETRANSMITTED]) if tcp else 0


def _read_line(pid: int, file: str, start: str) -> list[str]:
    """Return the words of the last line with this start, or [] if the file is missing."""
    try:
        with open(f"/proc/{pid}/net/{file}", "rb", buffering=0) as counters:
            lines = counters.read().decode("ascii").splitlines()
    except OSError:
        return []
    return next((line.split() for line in reversed(lines) if line.startswith(start)), [])
