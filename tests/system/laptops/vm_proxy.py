"""A proxy in front of a real engine, with the traits of Docker Desktop and Colima.

- The engine has a network namespace of its own, so no bridge is local.
- Its TCP ports are forwarded from this machine, and are released late (Lima).
- While it is away, the proxy answers with status 500 and no body (Docker Desktop).
- A list of containers has hashes for the sources of bind mounts (WSL 2), and an inspection has a prefix (macOS).
- A mounted file is bound when its container is created, so a new file at the same path does not replace it (WSL 2).
"""

import hashlib
import json
import os
import re
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

Json = dict[str, Any]  # not the product's alias: the sequence model imports this file, and no product code

PORT_LINGER_S = 2.0
PORT_POLL_S = 0.25
READ_BYTES = 65536
AWAY = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
WSL_MOUNTS = "/run/desktop/mnt/host/wsl/docker-desktop-bind-mounts/Ubuntu/"


class VmProxy:
    """Serves `address` for the engine at `engine_socket`, whose command must be prefixed with `enter`."""

    def __init__(self, engine_socket: Path) -> None:
        self._engine_socket = engine_socket
        self._bound_files: dict[str, str] = {}  # each file's own path, by the place to which it is bound
        self._network = _Network()
        self.enter = ("nsenter", f"--net=/proc/{self._network.thread_id}/ns/net")
        subprocess.run([*self.enter, "ip", "link", "set", "lo", "up"], check=True)
        path = str(engine_socket.with_name("vm.sock"))
        self.address = f"unix://{path}"
        self._server = _Server(socket.create_server(path, family=socket.AF_UNIX), self._serve)

    def close(self) -> None:
        self._server.close()
        self._network.close()

    def _serve(self, client: socket.socket) -> None:
        head = _read_head(client)
        length = re.search(rb"Content-Length: (\d+)", head)
        body = _read_exactly(client, int(length[1])) if length else b""
        path = head.split()[1].partition(b"?")[0]
        with socket.socket(socket.AF_UNIX) as engine:
            if engine.connect_ex(str(self._engine_socket)):
                client.sendall(AWAY)
                return
            if length and path.endswith(b"/containers/create"):
                body = json.dumps(self._bind_files(json.loads(body))).encode()
                head = head.replace(length[0], b"Content-Length: %d" % len(body))
            if b"Upgrade" not in head:  # so that each request starts a connection
                head = head[:-2] + b"Connection: close\r\n\r\n"
            if re.search(rb"/containers/([^/]+/)?json$", path):
                engine.sendall(head.replace(b"HTTP/1.1", b"HTTP/1.0"))  # for a response without chunks
                client.sendall(self._read_containers(engine))
                return
            engine.sendall(head + body)
            if re.search(rb"/containers/[^/]+/start$", path):
                engine.recv(1, socket.MSG_PEEK)
                self._network.update_ports()
            _relay(client, engine)

    def _bind_files(self, config: Json) -> Json:
        for mount in config["HostConfig"].get("Mounts") or ():
            if mount["Type"] == "bind" and os.path.isfile(mount["Source"]):
                place = self._engine_socket.with_name(f"bound-{uuid4()}")
                place.touch()
                subprocess.run(["mount", "--bind", mount["Source"], place], check=True)
                self._bound_files[str(place)] = mount["Source"]
                mount["Source"] = str(place)
        return config

    def _read_containers(self, engine: socket.socket) -> bytes:
        status = _read_head(engine).splitlines()[0]
        found = json.loads(b"".join(iter(partial(engine.recv, READ_BYTES), b"")))
        if isinstance(found, list):
            for container in found:
                self._hash_sources(container)
        else:
            for mount, source in self._bind_mounts(found):
                mount["Source"] = "/host_mnt" + source
        return status + b"\r\nContent-Type: application/json\r\n\r\n" + json.dumps(found).encode()

    def _hash_sources(self, container: Json) -> None:
        for number, (mount, source) in enumerate(self._bind_mounts(container)):
            container["Labels"][f"desktop.docker.io/mounts/{number}/Source"] = source
            container["Labels"][f"desktop.docker.io/mounts/{number}/Target"] = mount["Destination"]
            mount["Source"] = WSL_MOUNTS + hashlib.sha256(source.encode()).hexdigest()

    def _bind_mounts(self, container: Json) -> list[tuple[Json, str]]:
        mounts = [mount for mount in container.get("Mounts") or () if mount["Type"] == "bind"]
        return [(mount, self._bound_files.get(mount["Source"], mount["Source"])) for mount in mounts]


class _Network:
    """A network namespace whose listening ports are forwarded from our loopback address. One thread stays in it."""

    def __init__(self) -> None:
        self._inside = ThreadPoolExecutor(1)
        self._inside.submit(os.unshare, os.CLONE_NEWNET).result()
        self.thread_id = self._inside.submit(threading.get_native_id).result()
        self._servers: dict[int, _Server] = {}
        self._seen_at: dict[int, float] = {}
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._poller = _start_thread(self._poll)

    def close(self) -> None:
        self._closed.set()
        self._poller.join()
        for server in self._servers.values():
            server.close()
        self._inside.shutdown()

    def update_ports(self) -> None:
        with self._lock:
            now = time.monotonic()
            table = Path(f"/proc/{self.thread_id}/net/tcp").read_text()
            listening = {int(port, 16) for port in re.findall(r":(\w{4}) 0+:0000 0A", table)}
            self._seen_at |= dict.fromkeys(listening, now)
            for port in listening - self._servers.keys():
                with suppress(OSError):  # As with Lima, a port that is taken here is not forwarded.
                    listener = socket.create_server(("127.0.0.1", port))
                    self._servers[port] = _Server(listener, partial(self._forward, port))
            for port in list(self._servers):
                if now > self._seen_at[port] + PORT_LINGER_S:
                    self._servers.pop(port).close()

    def _poll(self) -> None:
        while not self._closed.wait(PORT_POLL_S):
            self.update_ports()

    def _forward(self, port: int, client: socket.socket) -> None:
        with self._inside.submit(socket.socket).result() as target:
            target.connect(("127.0.0.1", port))
            _relay(client, target)


class _Server:
    """Calls `serve` in a new thread for each connection."""

    def __init__(self, listener: socket.socket, serve: Callable[[socket.socket], None]) -> None:
        self._listener = listener
        self._serve = serve
        self._acceptor = _start_thread(self._accept)

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                _start_thread(partial(self._serve_and_close, self._listener.accept()[0]))

    def _serve_and_close(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            self._serve(client)


def _start_thread(work: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread


def _read_head(source: socket.socket) -> bytes:
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += _read_exactly(source, 1)
    return head


def _read_exactly(source: socket.socket, count: int) -> bytes:
    data = source.recv(count, socket.MSG_WAITALL)
    if len(data) < count:
        raise ConnectionResetError
    return data


def _relay(client: socket.socket, server: socket.socket) -> None:
    requests = _start_thread(partial(_copy, client, server))
    _copy(server, client)
    requests.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(READ_BYTES):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)
