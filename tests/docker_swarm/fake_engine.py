"""A fake swarm manager on a Unix socket, behind a Docker context of its own. Clients reach it with the real docker
command.

`test_real_engine.py` compares its responses with those of a real daemon.
"""

import copy
import hashlib
import json
import re
import select
import shutil
import socket
import socketserver
import tempfile
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import attrs
import msgspec
import pytest

from tests.docker_swarm.fake_state import FakeState, Json, now

NO_LEADER = (
    "rpc error: code = Unknown desc = The swarm does not have a leader. "
    "It's possible that too few managers are online. Make sure more than half of the managers are online."
)
INCOMPLETE_LOGS = (
    "Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. "
    "some logs could not be retrieved for the following reasons: "
)


@attrs.frozen
class Request:
    """`path` does not include the API version."""

    method: str
    path: str
    query: dict[str, str]
    body: Any
    version: str

    @classmethod
    def parse(cls, method: str, target: str, body: Any) -> Request:
        url = urlsplit(target)
        version, path = re.fullmatch(r"(?:/v([\d.]+))?(.*)", unquote(url.path), re.DOTALL).groups("")
        return cls(method, path, dict(parse_qsl(url.query)), body, version)


def write_context(config: Path, name: str, host: str) -> None:
    folder = config / "contexts" / "meta" / hashlib.sha256(name.encode()).hexdigest()
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "meta.json").write_text(
        json.dumps({"Name": name, "Metadata": {}, "Endpoints": {"docker": {"Host": host}}})
    )


class FakeSwarmEngine(FakeState):
    """A fake Engine API. `swarm_info` overrides fields of `Swarm` in /info; `intercept` may answer a request first."""

    def __init__(self, directory: Path, context: str) -> None:
        super().__init__()
        self.context, self.config, self.socket = context, directory / "config", directory / "d.sock"
        self.address, self.environment = f"unix://{self.socket}", {"DOCKER_CONFIG": str(self.config)}
        self.api_version = "1.41"
        self.swarm_info: Json = {}
        self.volumes: list[Json] = []  # of this engine's node
        self.images = {f"box:{tag}" for tag in range(4)}  # of this engine's node; they declare no VOLUME
        self.clock_ahead_s = 0.0  # of the time in /info
        self.intercept: Callable[[Request], tuple[int, Any] | None] = lambda _: None
        self.requests: list[Request] = []
        self.connections: set[socket.socket] = set()
        self.silent_connections: set[socket.socket] = set()
        self.fault = ""
        write_context(self.config, context, self.address)

    def hang(self) -> None:
        """Stop responding until `recover`."""
        self._set_fault("hang")

    def lose_leader(self, hang: bool = False) -> None:
        """Simulate a lost leader. With `hang`, every request but a ping blocks, as in Docker for the first 20 s."""
        self._set_fault("electing" if hang else "no leader")

    def disconnect(self) -> None:
        """Close all connections, and new ones until `recover`."""
        with self.changed:
            while self.connections:
                with suppress(OSError):
                    self.connections.pop().shutdown(socket.SHUT_RDWR)
            self._set_fault("disconnected")

    def drop_silently(self) -> None:
        """Keep the present connections open but send nothing on them, as after a laptop's sleep. New ones work."""
        with self.changed:
            self.silent_connections |= self.connections

    def recover(self) -> None:
        self._set_fault("")

    def _set_fault(self, fault: str) -> None:
        with self.changed:
            self.fault = fault
            self.changed.notify_all()

    def holds_back(self, request: Request) -> bool:
        """Whether the present fault makes this request wait."""
        return self.fault == "hang" or (self.fault == "electing" and request.path != "/_ping")

    def respond(self, request: Request) -> tuple[int, Any]:
        """Return the status and the body, which is JSON, bytes, or a function that returns the next bytes of a
        stream.
        """
        match request.method, *request.path.split("/")[1:]:
            case _, "_ping":
                return 200, b"OK"
            case "GET", "version":
                return 200, {"Version": "20.10.24", "ApiVersion": self.api_version}
            case "GET", "info":
                machine = {"Name": "n1", "ServerVersion": "20.10.24", "SystemTime": now(self.clock_ahead_s)}
                return 200, machine | {"Swarm": self._info() | self.swarm_info}
            case "GET", "events" if "until" in request.query:
                since, until = (float(request.query.get(name, 0)) * 1e9 for name in ("since", "until"))
                return 200, _json_lines([event for event in self.events if since <= event["timeNano"] <= until])
            case "GET", "events":
                unread = _reader(self.events)
                return 200, lambda: _json_lines(unread())
            case _ if self.fault == "no leader":
                return 500, {"message": NO_LEADER}
            case ["GET", "volumes"]:
                return 200, {"Volumes": self.volumes}
            case "GET", "images", name, "json" if name in self.images:
                return 200, {"Config": {}}
            case ["GET", "networks"]:
                return 200, self.networks
            case "GET", "nodes" | "services" | "tasks" | "secrets" | "configs" as table:
                return 200, self._list(table, request.query)
            case "GET", "nodes" | "services" | "tasks" as table, name:
                return 200, self.find(table, name)
            case "GET", "services" | "tasks" as table, name, "logs":
                return 200, self._logs(self.find(table, name), request.query)
            case "POST", "nodes" | "services" as table, name, "update":
                return self._update(table, self.find(table, name), request)
            case "DELETE", "services", name:
                self.remove_service(name)
                return 200, b""
        raise LookupError("page not found")

    def _info(self) -> Json:
        managers = {id: node["ManagerStatus"]["Addr"] for id, node in self.nodes.items() if "ManagerStatus" in node}
        spec = {"Orchestration": {"TaskHistoryRetentionLimit": 5}, "Dispatcher": {"HeartbeatPeriod": 5 * 10**9}}
        return {
            "NodeID": next(iter(self.nodes)),
            "LocalNodeState": "active",
            "ControlAvailable": True,
            "Error": NO_LEADER if self.fault else "",
            "RemoteManagers": [{"NodeID": id, "Addr": address} for id, address in managers.items()],
            "Cluster": {"ID": "" if self.fault else self.cluster_id, "Spec": spec},
        }

    def _list(self, table: str, query: dict[str, str]) -> list[Json]:
        found = list(getattr(self, table).values())
        for name, values in json.loads(query.get("filters", "{}")).items():
            if name in ("service", "node"):
                ids = {self.find(f"{name}s", value)["ID"] for value in values}
                found = [task for task in found if task.get(f"{name.title()}ID") in ids]
            else:
                found = [one for one in found if any(self._matches(one, name, value) for value in values)]
        if "status" not in query:
            return found
        running = Counter(task.get("ServiceID") for task in self.tasks.values() if task["Status"]["State"] == "running")

        def counts(service: Json) -> Json:
            desired = service["Spec"]["Mode"].get("Replicated", {}).get("Replicas", len(self._available()))
            return {"RunningTasks": running[service["ID"]], "DesiredTasks": desired, "CompletedTasks": 0}

        return [service | {"ServiceStatus": counts(service)} for service in found]

    def _matches(self, one: Json, name: str, value: str) -> bool:
        spec = self.services.get(one.get("ServiceID"), one)["Spec"]
        if name == "_up-to-date":
            return one["Spec"]["ContainerSpec"] == spec["TaskTemplate"]["ContainerSpec"]
        if name == "label":
            return any(value in (key, f"{key}={label}") for key, label in spec["Labels"].items())
        return {"id": one["ID"], "name": spec.get("Name", ""), "desired-state": one.get("DesiredState")}[
            name
        ].startswith(value)

    def _update(self, table: str, one: Json, request: Request) -> tuple[int, Any]:
        if request.query.get("version") != str(one["Version"]["Index"]):
            return 500, {"message": "rpc error: code = Unknown desc = update out of sequence"}
        if table == "nodes":
            self.update_node(one, request.body)
            return 200, b""
        is_rollback = request.query.get("rollback") == "previous"
        if is_rollback and "PreviousSpec" not in one:
            return 400, {
                "message": f"rpc error: code = FailedPrecondition desc = "
                f"service {one['ID']} does not have a previous spec"
            }
        self.update_service(one, one["PreviousSpec"] if is_rollback else request.body, is_rollback)
        return 200, {"Warnings": None}

    def _logs(self, owner: Json, query: dict[str, str]) -> bytes | Callable[[], bytes]:
        tty = owner["Spec"].get("TaskTemplate", owner["Spec"])["ContainerSpec"].get("TTY")

        def frame(stream: int, data: bytes) -> bytes:
            return data if tty else bytes([stream, 0, 0, 0]) + len(data).to_bytes(4) + data

        def is_selected(task: Json) -> bool:
            return owner["ID"] in (task["ID"], task.get("ServiceID"))

        down = {id for id, node in self.nodes.items() if node["Status"]["State"] == "down"}
        tail, since = float(query.get("tail", "all").replace("all", "inf")), float(query.get("since", 0))
        left, past = Counter(task["ID"] for task, _, _ in self.messages), []
        for task, stream, data in self.messages:
            left[task["ID"]] -= 1
            is_recent = (
                left[task["ID"]] < tail and datetime.fromisoformat(data.split()[0].decode()).timestamp() >= since
            )
            if is_selected(task) and is_recent and task["NodeID"] not in down:
                past.append(frame(stream, data))
        if query.get("follow") not in ("1", "true"):
            missing = down & {task["NodeID"] for task in self.tasks.values() if is_selected(task)}
            reasons = ", ".join(f"node {id} is not available" for id in sorted(missing))
            return b"".join(past) + (frame(3, f"{INCOMPLETE_LOGS}{reasons}\n".encode()) if missing else b"")
        first, unread = iter([b"".join(past)]), _reader(self.messages)
        return lambda: (
            next(first, b"") + b"".join(frame(stream, data) for task, stream, data in unread() if is_selected(task))
        )


def _json_lines(events: list[Json]) -> bytes:
    return b"".join(json.dumps(event).encode() + b"\n" for event in events)


def _reader(items: list[Any]) -> Callable[[], list[Any]]:
    """Return a function that returns the items added since its last call."""
    position = len(items)

    def unread() -> list[Any]:
        nonlocal position
        start, position = position, len(items)
        return items[start:]

    return unread


class FakeHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        self.engine: FakeSwarmEngine = self.server.engine
        with self.engine.changed:
            if self.engine.fault == "disconnected":
                return
            self.engine.connections.add(self.connection)
        with suppress(OSError):
            super().handle()
        with self.engine.changed:
            self.engine.connections.discard(self.connection)

    def do_GET(self) -> None:
        engine = self.engine
        sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        request = Request.parse(self.command, self.path, sent)
        with engine.changed:
            if self.connection in engine.silent_connections:
                return
            engine.requests.append(request)
            response = engine.intercept(request)
            engine.changed.wait_for(lambda: not engine.holds_back(request))
            try:
                status, body = response or engine.respond(request)
            except LookupError as error:
                status, body = 404, {"message": str(error)}
            if not callable(body) and not isinstance(body, bytes):
                body = msgspec.json.encode(body)
        self.send_response(status)
        self.send_header("Api-Version", engine.api_version)
        self.send_header("Content-Type", "application/json")
        self.send_header(*(("Transfer-Encoding", "chunked") if callable(body) else ("Content-Length", str(len(body)))))
        self.end_headers()
        if callable(body):
            self._stream(body)
        elif self.command != "HEAD":
            self.wfile.write(body)

    do_HEAD = do_POST = do_DELETE = do_GET  # noqa: N815

    def _stream(self, more: Callable[[], bytes]) -> None:
        while not select.select([self.connection], [], [], 0)[0]:  # readable means closed
            with self.engine.changed:
                data = self.engine.changed.wait_for(more, 0.2)
            if data and self.connection not in self.engine.silent_connections:
                self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))

    def log_message(self, *_: object) -> None:
        return


@contextmanager
def serving(server: socketserver.ThreadingTCPServer, engine: FakeSwarmEngine) -> Iterator[None]:
    server.engine, server.daemon_threads = engine, True
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    with server:
        try:
            yield
        finally:
            engine.disconnect()
            server.shutdown()


@contextmanager
def fake_engine(context: str = "prod") -> Iterator[FakeSwarmEngine]:
    with tempfile.TemporaryDirectory(prefix="fake-", dir="/tmp") as directory:  # socket paths must be short
        engine = FakeSwarmEngine(Path(directory), context)
        server = socketserver.ThreadingUnixStreamServer(str(engine.socket), FakeHandler)
        server.socket.listen(socket.SOMAXCONN)
        with serving(server, engine):
            yield engine


@pytest.fixture
def fake_swarm(monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSwarmEngine]:
    if shutil.which("docker") is None:
        pytest.skip("docker is not installed")
    with fake_engine() as engine:
        monkeypatch.setenv("DOCKER_CONFIG", str(engine.config))
        yield engine


@pytest.fixture
def fake_nodes(fake_swarm: FakeSwarmEngine) -> Iterator[list[FakeSwarmEngine]]:
    """The engines of the managers n1 to n3 and the worker n4, behind contexts of those names. They share one state."""
    with ExitStack() as stack:
        if len(fake_swarm.nodes) < 4:
            fake_swarm.add_node("n4")
        engines = []
        for id, node in fake_swarm.nodes.items():
            engine = stack.enter_context(fake_engine(node["Description"]["Hostname"]))
            for name in vars(FakeState()):
                setattr(engine, name, getattr(fake_swarm, name))
            engine.swarm_info = {"NodeID": id}
            if "ManagerStatus" not in node:
                engine.swarm_info |= {"ControlAvailable": False, "Cluster": None}
            write_context(fake_swarm.config, engine.context, engine.address)
            engines.append(engine)
        yield engines


def force_new_cluster(engine: FakeSwarmEngine) -> None:
    """Make one of the `fake_nodes` the only manager of its own copy of the nodes. The others carry on without it."""
    nodes = copy.deepcopy(engine.nodes)
    for id, node in nodes.items():
        if id == engine.swarm_info["NodeID"]:
            node["ManagerStatus"]["Leader"] = True
        else:
            node.pop("ManagerStatus", None)
    engine.nodes = nodes
