"""Plays one side of a conversation on a TCP connection, and reports what it saw. Needs Linux.

As a program, this is the server: `python peer.py ADDRESS PORT DIRECTORY`. A server may speak first, so it takes its
steps from a file in the directory, and not from the caller. It also runs in a container, without packages.
"""

import fcntl
import json
import random
import signal
import socket
import struct
import sys
import termios
import threading
import time
import zlib
from pathlib import Path

# The files in the server's directory
SCRIPT = "script.json"
LISTENING = "listening"
ACCEPTED = "accepted.jsonl"
OUTCOMES = "outcomes.jsonl"

BACKLOG = 4
CHUNK_BYTES = 64 * 1024
START_S = 0.5  # the server takes this long to listen, so that its first caller can come too early
POLL_S = 0.002
TIMEOUT_S = 30.0


class Peer:
    """One end of a connection. A step is the name of one of the methods below `play`, followed by its arguments."""

    def __init__(self, connection: socket.socket) -> None:
        connection.settimeout(TIMEOUT_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._connection = connection
        self._received_bytes = 0
        self._checksum = 0
        self._ending = ""

    def play(self, steps: list) -> str:
        """Take the steps, close the connection, and describe what arrived and how it ended."""
        with self._connection:
            for name, *arguments in steps:
                try:
                    getattr(self, name)(*arguments)
                except ConnectionResetError:  # raised only once; the data before the reset can still be read
                    self._ending = self._ending or "a reset"
                except BrokenPipeError:  # the other side had sent an end-of-file before its reset
                    self._ending = self._ending or "an end-of-file"
                except OSError as error:
                    self._ending = f"{error!r} in {name}"
                    break
        return f"{self._received_bytes} bytes ({self._checksum:08x}), then {self._ending or 'it left'}"

    def connect(self, port: int) -> None:
        self._connection.connect(("127.0.0.1", port))

    def pause(self, seconds: float) -> None:
        time.sleep(seconds)

    def send(self, size: int) -> None:
        self._connection.sendall(random.Random(size).randbytes(size))

    def send_until_refused(self) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            self._connection.sendall(bytes(CHUNK_BYTES))
        raise TimeoutError

    def send_eof(self) -> None:
        self._connection.shutdown(socket.SHUT_WR)

    def receive(self, size: int) -> None:
        while size:
            data = self._connection.recv(min(size, CHUNK_BYTES))
            if not data:
                self._ending = self._ending or "an end-of-file"
                return
            size -= len(data)
            self._received_bytes += len(data)
            self._checksum = zlib.crc32(data, self._checksum)

    def receive_all(self) -> None:
        self.receive(sys.maxsize)

    def wait_for_data(self) -> None:
        self._connection.recv(1, socket.MSG_PEEK)

    def wait_until_sent(self) -> None:
        """Wait until the other side's kernel has all data, because a reset discards the rest."""
        deadline = time.monotonic() + TIMEOUT_S
        while any(fcntl.ioctl(self._connection, termios.TIOCOUTQ, bytes(4))):
            self._connection.getpeername()  # raises if the connection has ended
            if time.monotonic() > deadline:
                raise TimeoutError
            time.sleep(POLL_S)

    def reset(self) -> None:
        self._connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def serve(address: str, port: int, directory: Path) -> None:
    def record(name: str, value: object) -> None:
        with open(directory / name, "a") as file:
            file.write(json.dumps(value) + "\n")

    def answer(connection: socket.socket, script: dict) -> None:
        record(OUTCOMES, [script["name"], Peer(connection).play(script["server"])])

    time.sleep(START_S)
    listener = socket.create_server((address, port), backlog=BACKLOG)
    (directory / LISTENING).touch()
    print("listening", flush=True)
    previous_script = None
    while True:
        connection, _ = listener.accept()
        script = json.loads((directory / SCRIPT).read_text())
        record(ACCEPTED, script["name"])
        threading.Thread(target=answer, args=(connection, script), daemon=True).start()
        if script != previous_script:
            time.sleep(script["busy_s"])
        previous_script = script


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # a container's first process ignores it otherwise
    serve(sys.argv[1], int(sys.argv[2]), Path(sys.argv[3]))
