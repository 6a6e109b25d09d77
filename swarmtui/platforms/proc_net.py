"""Reads the TCP sockets of a process's network namespace from /proc. Finds none on other systems than Linux."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from swarmtui.platforms.sock_diag import SENDING_EOF, Address

# The states, as /proc/net writes them
ESTABLISHED = "01"
SYN_SENT = "02"
LISTEN = "0A"

# The columns of a table of sockets
LOCAL = 1
REMOTE = 2
STATE = 3
QUEUES = 4
INODE = 9

TABLES = ("tcp", "tcp6")

# The columns of the "Tcp:" lines in /proc/net/snmp
_ACTIVE_OPENS = 5
_RETRANSMITTED = 12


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
    return socket.inet_ntop(family, packed).removeprefix("::ffff:"), int(port, 16)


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
    try:
        lines = Path(f"/proc/{pid}/net/snmp").read_text(encoding="ascii").splitlines()
    except OSError:
        return 0
    counters = [line for line in lines if line.startswith("Tcp:")][-1].split()
    return int(counters[_ACTIVE_OPENS]) + int(counters[_RETRANSMITTED])
