"""Starts the same server without swarmtui and as several services, and calls each."""

import json
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import attrs

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import OwnEngine
from tests.support.real_engine.python_image import python_archive
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster
from tests.system.connections import peer
from tests.system.connections.conversations import NOBODY, Conversation, is_repeatable_with_docker

IMAGE = "peer:1"
PROGRAM = Path(peer.__file__)
CALLER_INTERVAL_S = 0.1
REPORT_LIMIT_S = 10.0  # for the server to finish after its callers have


class Server:
    """The published port of one server, and the directory in which it records its connections."""

    def __init__(self, parent: Path, name: str) -> None:
        self.name = name
        self.port = free_port()
        self.directory = parent / name
        self.directory.mkdir()
        self.clear()

    def clear(self) -> None:
        self._announce(NOBODY)
        for name in (peer.ACCEPTED, peer.OUTCOMES):
            (self.directory / name).write_text("")

    def wait_listening(self) -> None:
        wait_for((self.directory / peer.LISTENING).exists, f"the start of {self.name}")

    def call(self, conversation: Conversation) -> list[str]:
        """Play the conversation, and return what each caller saw."""

        def call_once(number: int) -> str:
            steps = [("pause", number * CALLER_INTERVAL_S), ("connect", self.port), *conversation.client]
            return peer.Peer(socket.socket()).play(steps)

        self._announce(conversation)
        with ThreadPoolExecutor(conversation.callers or 1) as pool:
            outcomes = list(pool.map(call_once, range(conversation.callers)))
        deadline = time.monotonic() + REPORT_LIMIT_S  # a missing connection is a finding, so this wait cannot fail
        while len(self._finished(conversation)) < conversation.callers and time.monotonic() < deadline:
            time.sleep(peer.POLL_S)
        return outcomes

    def outcomes(self, conversation: Conversation) -> list[str]:
        """Return what the server saw on each connection that it accepted during the conversation."""
        finished = self._finished(conversation)
        open_count = self._read(peer.ACCEPTED).count(conversation.name) - len(finished)
        return finished + ["still open"] * open_count

    def _finished(self, conversation: Conversation) -> list[str]:
        return [outcome for name, outcome in self._read(peer.OUTCOMES) if name == conversation.name]

    def _read(self, name: str) -> list:
        *whole_lines, _ = (self.directory / name).read_text().split("\n")
        return json.loads(f"[{','.join(whole_lines)}]")

    def _announce(self, conversation: Conversation) -> None:
        draft = self.directory / "draft"
        draft.write_text(json.dumps(attrs.asdict(conversation)))
        draft.replace(self.directory / peer.SCRIPT)


@attrs.frozen
class Servers:
    """`direct` is running, and `services` are in the project's file."""

    direct: Server
    services: list[Server]
    is_repeatable: Callable[[Conversation], bool] = lambda _: True


@contextmanager
def processes(real: RealCluster) -> Iterator[Servers]:
    def command(server: Server, port: int) -> list[str]:
        return [sys.executable, "-IS", str(PROGRAM), "127.0.0.1", str(port), str(server.directory)]

    def service(server: Server, port: int) -> dict:
        return {"command": command(server, port), "ports": [f"{server.port}:{port}"]}

    direct, forwarded, same_port = (Server(real.directory, name) for name in ("direct", "forwarded", "same-port"))
    services = {forwarded: service(forwarded, free_port()), same_port: service(same_port, same_port.port)}
    _write_project(real, services)
    with subprocess.Popen(command(direct, direct.port), stdout=subprocess.DEVNULL) as process:
        try:
            direct.wait_listening()
            yield Servers(direct, list(services))
        finally:
            process.kill()


@contextmanager
def containers(real: RealCluster, engine: OwnEngine) -> Iterator[Servers]:
    command = ["python3", "-IS", "/peer.py", "0.0.0.0", "80", "/server"]

    def service(server: Server) -> dict:
        volumes = [f"{PROGRAM}:/peer.py:ro", f"{server.directory}:/server"]
        return {"image": IMAGE, "command": command, "volumes": volumes, "ports": [f"127.0.0.1:{server.port}:80"]}

    direct, unchecked, checked = (Server(real.directory, name) for name in ("direct", "unchecked", "checked"))
    services = {unchecked: service(unchecked), checked: {**service(checked), "healthcheck": {"output": "listening"}}}
    _write_project(real, services)
    real.environment["DOCKER_HOST"] = engine.address
    engine.docker("import", "-", IMAGE, stdin=python_archive(PROGRAM))
    flags = [f"--volume={volume}" for volume in service(direct)["volumes"]]
    engine.docker("run", "--detach", "--name", direct.name, *flags, "-p", *service(direct)["ports"], IMAGE, *command)
    try:
        direct.wait_listening()
        yield Servers(direct, list(services), is_repeatable_with_docker)
    finally:
        engine.docker("rm", "--force", direct.name)


def _write_project(real: RealCluster, services: dict[Server, dict]) -> None:
    file = {"name": "connections", "services": {server.name: service for server, service in services.items()}}
    (real.directory / "compose.yaml").write_text(json.dumps(file))
