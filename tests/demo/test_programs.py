"""The programs of the default cluster, run as a task would run them."""

import json
import os
import signal
import socket
import struct
import subprocess
import sys
import tomllib
import urllib.request
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import psutil
import pytest
import trio
import trio.testing

from swarmtui.client.errors import Conflict, NoQuorum
from swarmtui.demo import default_cluster_file, flaky, ticker
from swarmtui.objects.records import KeyValue
from swarmtui.objects.specs import GlobalMode, ReplicatedMode
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.stretched_clock import StretchedClock
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE_S
from tests.system.virtual.world import World, simulated

ROOT = Path(__file__).parents[2]
LINES_MAX = 40


@pytest.fixture
def web(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[str], int, Path]]:
    port = free_port()
    state = tmp_path / "agent.json"
    state.write_text(json.dumps({"term": 7, "index": 412}))
    own = {"SWARMTUI_SERVICE": "web", "SWARMTUI_SLOT": "2", "SWARMTUI_NODE": "n3", "SWARMTUI_NODE_STATE": str(state)}
    process = start("web", PORT=str(port), **own)
    assert process.stdout is not None
    assert process.stdout.readline() == f"web.2 on n3: listening on port {port}\n"
    yield process, port, state
    stop(process)


def start(name: str, *arguments: str, **environment: str) -> subprocess.Popen[str]:
    env = {**os.environ, "PYTHONUNBUFFERED": "1", "PYTHONPATH": str(ROOT), **environment}
    command = [sys.executable, "-P", "-m", f"swarmtui.demo.{name}", *arguments]
    return subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True)


def stop(process: subprocess.Popen[str]) -> None:
    process.kill()
    process.wait()
    if process.stdout is not None:
        process.stdout.close()


def get(port: int) -> str:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/any/path", timeout=PATIENCE_S) as response:
        return str(response.read().decode())


def test_web_reports_its_task_node_and_term(web: tuple[subprocess.Popen[str], int, Path]) -> None:
    _, port, state = web
    assert get(port) == "web.2 on n3, term 7\n"
    state.write_text(json.dumps({"term": 8, "index": 500}))
    assert get(port) == "web.2 on n3, term 8\n"


def test_a_global_web_task_is_named_after_its_node() -> None:
    process = start("web", PORT=str(free_port()), SWARMTUI_SERVICE="web", SWARMTUI_SLOT="0", SWARMTUI_NODE="n5")
    try:
        assert process.stdout is not None
        assert process.stdout.readline().startswith("web.n5 on n5")
    finally:
        stop(process)


def test_web_is_not_blocked_by_idle_connections(web: tuple[subprocess.Popen[str], int, Path]) -> None:
    _, port, _ = web
    idle = [socket.create_connection(("127.0.0.1", port)) for _ in range(5)]
    assert get(port) == "web.2 on n3, term 7\n"
    for connection in idle:
        connection.close()
    assert get(port) == "web.2 on n3, term 7\n"


def test_web_finishes_pending_requests_on_sigterm(web: tuple[subprocess.Popen[str], int, Path]) -> None:
    process, port, _ = web
    process.send_signal(signal.SIGSTOP)
    with socket.create_connection(("127.0.0.1", port)) as waiting:
        waiting.sendall(b"GET / HTTP/1.0\r\n\r\n")
        process.send_signal(signal.SIGTERM)
        process.send_signal(signal.SIGCONT)
        waiting.settimeout(PATIENCE_S)
        assert waiting.recv(1000).startswith(b"HTTP/1.1 200 OK")
    assert process.wait(PATIENCE_S) == 0


def test_web_survives_a_connection_reset(web: tuple[subprocess.Popen[str], int, Path]) -> None:
    _, port, _ = web
    for _ in range(20):
        with socket.create_connection(("127.0.0.1", port)) as rude:
            rude.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # close with a reset
            rude.sendall(b"GET / HTTP/1.0\r\n\r\n")
    assert get(port) == "web.2 on n3, term 7\n"


def test_web_uses_little_memory(web: tuple[subprocess.Popen[str], int, Path]) -> None:
    process, _, _ = web
    assert psutil.Process(process.pid).memory_info().rss < 20 * 1024 * 1024


def test_agent_prints_the_load_average() -> None:
    process = start("agent", SWARMTUI_NODE="n4")
    assert process.stdout is not None
    assert process.stdout.readline().startswith("n4: load ")
    stop(process)


@pytest.mark.slow
def test_agent_visits_the_service_that_it_is_given_and_reports_a_failure() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(PATIENCE_S)
        process = start("agent", "web", SWARMTUI_NODE="n4", SWARMTUI_WEB_ADDR=f"127.0.0.1:{listener.getsockname()[1]}")
        try:
            with listener.accept()[0] as connection:
                assert connection.recv(100).startswith(b"GET / ")
            assert process.stdout is not None
            assert process.stdout.readline().startswith("n4: load ")
            assert process.stdout.readline() == "n4: request to web failed: no response\n"
        finally:
            stop(process)


def test_flaky_exits_with_an_error_message() -> None:
    code = "import time; time.sleep = lambda _: None; from swarmtui.demo import flaky; flaky.main()"
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, timeout=30, check=False
    )
    assert done.returncode == 1
    assert done.stderr.strip() in flaky.REASONS
    assert done.stdout == "here: working, for now\n"


class FakeKv:
    """A fake `kv` client that responds after `delay_s`, and refuses the next `refused` writes."""

    def __init__(self) -> None:
        self.value = b"41"
        self.version = 7
        self.refused = 0
        self.delay_s = 0.002

    async def get(self, key: str) -> KeyValue:
        return KeyValue(key, self.version, 0.0, 0.0, self.value)

    async def cas(self, key: str, expected: int, value: str) -> int:
        await trio.sleep(self.delay_s)
        if self.refused:
            self.refused -= 1
            raise NoQuorum(2, 3, 5)
        return self.write(expected, value)

    def write(self, expected: int, value: str) -> int:
        if expected != self.version:
            raise Conflict(expected, self.version, "update out of sequence")
        self.value = value.encode()
        self.version += 1
        return self.version


class FakeKvClient:
    def __init__(self) -> None:
        self.kv = FakeKv()
        self.clock = StretchedClock()

    async def __aenter__(self) -> FakeKvClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        return


async def test_ticker_keeps_counting_and_reports_the_latency_of_an_outage(
    autojump_clock: trio.testing.MockClock, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = FakeKvClient()
    monkeypatch.setattr("swarmtui.connect", lambda: cluster, raising=False)

    async def break_it() -> None:
        await trio.sleep(0.9)
        cluster.kv.refused = 3
        await trio.sleep(1.0)
        cluster.kv.delay_s = 1e9
        await trio.sleep(1.0)
        cluster.kv.delay_s = 0.002

    with trio.move_on_after(4.1):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(break_it)
            nursery.start_soon(ticker.main)
    assert capsys.readouterr().out.splitlines() == [
        "tick 42 written in 2.0 ms",
        "tick 43 written in 2.0 ms",
        "tick 44 written in 68.0 ms: writes had stopped, attempt 4 went through",
        "tick 45 written in 2.0 ms",
        "tick 46 written in 1022.0 ms: writes had stopped, attempt 2 went through",
        "tick 47 written in 2.0 ms",
        "tick 48 written in 2.0 ms",
        "tick 49 written in 2.0 ms",
    ]


async def test_a_late_write_does_not_set_the_ticker_back(
    autojump_clock: trio.testing.MockClock, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """After a partition, a write that timed out can arrive when the counter has long moved on."""
    cluster = FakeKvClient()
    monkeypatch.setattr("swarmtui.connect", lambda: cluster, raising=False)
    with trio.move_on_after(1.4):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(ticker.main)
            await trio.sleep(0.7)
            cluster.kv.write(cluster.kv.version, "50")  # written by the ticker that this one replaced
            with pytest.raises(Conflict):
                cluster.kv.write(7, "42")
    assert [line.split()[1] for line in capsys.readouterr().out.splitlines()] == ["42", "43", "51"]


@pytest.mark.parametrize("name", ["web", "flaky", "agent", "ticker"])
def test_programs_are_short(name: str) -> None:
    assert len((ROOT / "swarmtui/demo" / f"{name}.py").read_text().splitlines()) < LINES_MAX


@pytest.mark.parametrize("name", ["web", "flaky", "agent"])
def test_programs_import_no_heavy_modules(name: str) -> None:
    heavy = (
        "import sys, swarmtui.demo."
        + name
        + "; print([m for m in ('trio', 'asyncio', 'http', 'attr') if m in sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", heavy],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
        env={**os.environ, "SWARMTUI_SERVICE": "", "SWARMTUI_SLOT": "", "SWARMTUI_NODE": ""},
    )
    assert done.stdout == "[]\n", done.stderr


def test_the_default_cluster_has_the_documented_nodes_and_services() -> None:
    file = parse_cluster_file(default_cluster_file().read_text(), environment={}, name="x")
    assert file.name == "demo"
    assert not file.raft.hurry
    assert [node.name for node in file.nodes] == [f"n{number}" for number in range(1, 8)]
    assert [node.name for node in file.managers] == [f"n{number}" for number in range(1, 6)]
    assert {node.labels["zone"] for node in file.nodes} == {"a", "b", "c"}
    modes = {name: service.mode for name, service in file.services.items()}
    replicated = ReplicatedMode(1)
    assert modes == {"web": ReplicatedMode(5), "ticker": replicated, "flaky": replicated, "agent": GlobalMode()}
    assert [port.published_port for port in file.services["web"].endpoint_spec.ports] == [8080]


@pytest.mark.slow
@simulated
async def test_an_update_of_the_demo_takes_over_a_second_for_each_task(world: World) -> None:
    file = tomllib.loads(default_cluster_file().read_text())
    deploy = file["services"]["web"]["deploy"]
    delays = f"--update-delay {deploy['update_config']['delay']} --rollback-delay {deploy['rollback_config']['delay']}"
    await world.must("up -d --managers 1")
    await world.must(f"service create --name web --replicas {deploy['replicas']} {delays} -- sleep infinity")
    for command in ("service update --env-add V=2 web", "service rollback web"):
        await world.must(command)
        starts = sorted(task.started_at for task in world.tasks)[-deploy["replicas"] :]
        assert all(later - earlier > 1 for earlier, later in pairwise(starts))
