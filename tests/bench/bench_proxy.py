"""Measures what a published port costs: `python -m tests.bench.bench_proxy [--baseline PATH]`. Needs Redis and Docker.

It times Redis directly, through `docker-proxy`, through this version's port, and through the port of the `swarmtui` at
PATH. The routes take turns in every round, so that other load affects them alike. Then it measures the host's memory
while a fault holds a task that never stops sending, and what looking up a caller adds to a connection.
"""

import argparse
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import attrs
import psutil

from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

ROUND_TRIPS, CONNECTIONS = 5000, 500
REQUESTS = 20_000
VALUE_BYTES, VALUES = 32 * 1024 * 1024, 8
HOLD_S = 10.0
MEGABYTE = 1e6
FILE = """[cluster]
managers = 1
workers = 0
[services.redis]
command = ["redis-server", "--bind", "127.0.0.1", "--port", "{own}", "--save", ""]
ports = ["{published}:{own}"]
healthcheck = {{ tcp = true }}
[services.sender]
command = ["python", "sender.py", "{published}"]
deploy.replicas = 0
"""
SENDER = r"""import socket, sys
redis = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
redis.sendall(b"CLIENT REPLY OFF\r\n")
while True:
    redis.sendall(b"*3\r\n$3\r\nSET\r\n$4\r\njunk\r\n$1000000\r\n" + bytes(1000000) + b"\r\n")
"""


@attrs.frozen
class Running:
    real: RealCluster
    host: psutil.Process
    published_port: int
    own_port: int


@contextmanager
def running(command: str = "") -> Iterator[Running]:
    with tempfile.TemporaryDirectory() as directory:
        real, published, own = RealCluster(Path(directory)), free_port(), free_port()
        if command:
            real.command = [command]
            del real.environment["PYTHONPATH"]
        (real.directory / "sender.py").write_text(SENDER)
        try:
            real.up(FILE.format(published=published, own=own))
            with connect(own) as redis:
                send_request(redis, b"SETRANGE big %d x\r\n" % (VALUE_BYTES - 1), len(b":%d\r\n" % VALUE_BYTES))
            yield Running(real, psutil.Process(real.host_pid()), published, own)
        finally:
            ended(real)


@contextmanager
def docker_proxy(target: int) -> Iterator[tuple[int, psutil.Process]]:
    """Run the program with which Docker forwards a port of localhost, and yield its port and its process."""
    port = free_port()
    listen = ["-host-ip", "127.0.0.1", "-host-port", str(port)]
    forward = ["-container-ip", "127.0.0.1", "-container-port", str(target)]
    # It reports its start on descriptor 3.
    command = ["sh", "-c", 'exec docker-proxy "$@" 3>&1', "sh", *listen, *forward]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            assert process.stdout.readline() == b"0\n", "docker-proxy has not started"
            yield port, psutil.Process(process.pid)
        finally:
            process.terminate()


def connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port))


def send_request(redis: socket.socket, request: bytes, reply_bytes: int) -> None:
    redis.sendall(request)
    while reply_bytes:
        data = redis.recv(min(reply_bytes, 1024 * 1024))
        assert data, "Redis closed the connection"
        reply_bytes -= len(data)


def round_trips(port: int) -> int:
    with connect(port) as redis:
        for _ in range(ROUND_TRIPS):
            send_request(redis, b"PING\r\n", len(b"+PONG\r\n"))
    return ROUND_TRIPS


def requests(port: int, *, clients: int) -> int:
    options = ["-p", str(port), "-c", str(clients), "-n", str(REQUESTS), "-t", "get"]
    subprocess.run(["redis-benchmark", *options], check=True, capture_output=True)
    return REQUESTS


def connections(port: int) -> int:
    for _ in range(CONNECTIONS):
        with connect(port) as redis:
            send_request(redis, b"PING\r\n", len(b"+PONG\r\n"))
    return CONNECTIONS


def bulk_megabytes(port: int) -> float:
    with connect(port) as redis:
        for _ in range(VALUES):
            send_request(redis, b"GET big\r\n", len(b"$%d\r\n\r\n" % VALUE_BYTES) + VALUE_BYTES)
    return VALUES * VALUE_BYTES / MEGABYTE


def cost_ms(work: Callable[[int], float], port: int, host: psutil.Process) -> tuple[float, float]:
    """Return the wall time and the host's CPU time for one unit of the work."""
    began, cpu_s = time.perf_counter(), sum(host.cpu_times()[:2])
    units = work(port)
    return (time.perf_counter() - began) * 1000 / units, (sum(host.cpu_times()[:2]) - cpu_s) * 1000 / units


def compare(routes: dict[str, tuple[int, psutil.Process]], rounds: int) -> None:
    works = {
        "round trip": round_trips,
        "redis-benchmark, 1 client": partial(requests, clients=1),
        "redis-benchmark, 50 clients": partial(requests, clients=50),
        "new connection and round trip": connections,
        "1 MB in bulk": bulk_megabytes,
    }
    for title, work in works.items():
        costs = [{name: cost_ms(work, *route) for name, route in routes.items()} for _ in range(rounds)]
        print(title)
        for name in routes:
            took_ms, cpu_ms = (statistics.median(one[name][part] for one in costs) for part in (0, 1))
            rate = statistics.median(one["docker-proxy"][0] / one[name][0] for one in costs)
            print(f"  {name:13} {took_ms:7.3f} ms, proxy's CPU {cpu_ms:7.3f} ms, {rate:.2f} of docker-proxy's rate")


def measure_faults(ours: Running) -> None:
    ours.real.run("service", "scale", "sender=1")
    for fault in ("link sender redis delay=60s", "cut sender redis"):
        wait_for(lambda: ours.host.cpu_percent(0.2) > 5, "the sender's data")
        before = most = ours.host.memory_info().rss
        ours.real.run(*fault.split())
        for _ in range(int(HOLD_S * 10)):
            time.sleep(0.1)
            most = max(most, ours.host.memory_info().rss)
        print(f"{fault}, for {HOLD_S:g} s: host memory {before / MEGABYTE:.1f} MB, at most {most / MEGABYTE:.1f} MB")
        if fault.startswith("link"):
            ours.real.run("heal")
    took_ms, cpu_ms = cost_ms(connections, ours.published_port, ours.host)
    print(f"new connection and round trip from outside during the cut: {took_ms:.3f} ms, host CPU {cpu_ms:.3f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", metavar="PATH", help="the swarmtui command of another version")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    with ExitStack() as stack:
        ours = stack.enter_context(running())
        routes = {"directly": (ours.own_port, ours.host), "this version": (ours.published_port, ours.host)}
        routes["docker-proxy"] = stack.enter_context(docker_proxy(ours.own_port))
        if arguments.baseline:
            baseline = stack.enter_context(running(arguments.baseline))
            routes["baseline"] = (baseline.published_port, baseline.host)
        compare(routes, arguments.rounds)
        measure_faults(ours)


if __name__ == "__main__":
    main()
