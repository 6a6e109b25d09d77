"""Prints the machine's load average periodically. Given a service's name, it also visits that service each second."""

import itertools
import os
import random
import socket
import sys
import time

PERIOD_S = 30
TIMEOUT_S = 10.0  # longer than a published port lets a connection wait


def visit(address: str) -> None:
    host, _, port = address.rpartition(":")
    with socket.create_connection((host, int(port)), TIMEOUT_S) as connection:
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        if not connection.recv(65536):
            raise ConnectionError("no response")


def main() -> None:
    node = os.environ.get("SWARMTUI_NODE", "here")
    address = os.environ.get(f"SWARMTUI_{sys.argv[1].upper()}_ADDR") if sys.argv[1:] else None
    offset_s = random.random()  # so that the tasks do not all visit at once
    for second in itertools.count():
        if second % PERIOD_S == 0:
            print("{}: load {:.2f} {:.2f} {:.2f}".format(node, *os.getloadavg()))
        time.sleep(1 - (time.time() + offset_s) % 1)  # until the next second, plus the offset
        try:
            if address:
                visit(address)
        except OSError as error:
            print(f"{node}: request to {sys.argv[1]} failed: {error}")


if __name__ == "__main__":
    main()
