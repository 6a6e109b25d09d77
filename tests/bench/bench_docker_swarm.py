"""Measures the console on a real Docker swarm with 5,000 tasks: `python -m tests.bench.bench_docker_swarm`.

The tasks stay pending, because one machine cannot run them. The baseline is `docker` listing the same objects.

With `--load SERVICES`, it measures what an open console costs the manager of that many services: requests, bytes and
the engine's CPU time. The baseline is the engine without a console.

With `--running TASKS`, that many tasks run on the one node, and the console shows them all, so it measures their usage.
The figures are those of `--load`. To repeat it on a current engine, see `tests.support.real_engine.current_engine`.
"""

import argparse
import os
import statistics
import time
from contextlib import suppress
from pathlib import Path

import psutil
import trio

from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.private_socket import USUAL_PARENT, serve_private_socket
from tests.console.support.real_terminal import RealTerminal, on_terminal
from tests.docker_swarm.real_swarm import RealSwarm, real_swarm
from tests.support.real_engine.container_engine import IMAGE
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

SERVICES, REPLICAS, RUNS = 500, 10, 3
IDLE_S = 30
START_S = 600
KEYS = {  # (key, text that it shows, keys that undo it)
    "help": ("?", "Keys and symbols", "\r"),
    "last service": ("G", "app499", "g"),
    "details": ("\r", "spec, without defaults", "\r"),
    "tasks pane": ("3", "▸app000.1", "2"),
    "hold": (" ", "space live", " "),
}


def cpu_s(processes: list[psutil.Process]) -> float:
    return sum(sum(process.cpu_times()[:2]) for process in processes)


def watch(terminal: RealTerminal, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        terminal.read()
        time.sleep(0.1)


async def populate(context: str, services: int) -> None:
    async with connect(context, write=True) as swarm:
        for number in range(services):
            container = {"Image": IMAGE, "Env": [f"SETTING_{n}={number}" for n in range(5)]}
            template = {"ContainerSpec": container, "Placement": {"Constraints": ["node.role==worker"]}}
            mode = {"Replicated": {"Replicas": REPLICAS}}
            await swarm.post(
                "/services/create", body={"Name": f"app{number:03}", "TaskTemplate": template, "Mode": mode}
            )
        while sum(bool(task.status.error) for task in (await swarm.snapshot()).tasks) < services * REPLICAS:
            await trio.sleep(2)


def start_tasks(swarm: RealSwarm, count: int) -> None:
    for number, first in enumerate(range(0, count, REPLICAS)):
        swarm.create_service(f"app{number:03}", f"--replicas={min(REPLICAS, count - first)}")
    wait_for(lambda: len(swarm.docker("ps", "--quiet").split()) == count, "the tasks", timeout_s=START_S)


def measure(swarm: RealSwarm, run: int) -> dict[str, float]:
    figures = {}
    with on_terminal(RealCluster(Path(swarm.directory)), f"--docker {swarm.context}", 160, 48) as terminal:
        figures["first picture (s)"] = terminal.seconds_until("", " app000 ")
        watch(terminal, 5)
        children = psutil.Process().children(recursive=True)
        (console,) = (one for one in psutil.Process().children() if "swarmtui" in one.cmdline())
        groups = {
            "console": [console],
            "its docker processes": console.children(),
            "dockerd": [one for one in children if one.name() == "dockerd"],
        }
        before = {name: cpu_s(group) for name, group in groups.items()}
        watch(terminal, IDLE_S)
        for name, group in groups.items():
            figures[f"idle, {name} (% of a core)"] = 100 * (cpu_s(group) - before[name]) / IDLE_S
        for name, (key, text, undo) in KEYS.items():
            figures[f"key: {name} (ms)"] = 1000 * terminal.seconds_until(key, text)
            terminal.type(undo)
            watch(terminal, 1)
        swarm.docker("service", "scale", "--detach", f"app005={REPLICAS + run}")
        figures["from a scale to the screen (s)"] = terminal.seconds_until("", f"0/{REPLICAS + run}")
        for name in ("console", "its docker processes"):
            figures[f"memory, {name} (MB resident)"] = sum(one.memory_info().rss for one in groups[name]) / 1e6
    for words in (("service", "ls"), ("service", "ps", *swarm.docker("service", "ls", "--quiet").split())):
        began = time.monotonic()
        swarm.docker(*words)
        figures[f"baseline: docker {' '.join(words[:2])} of all (s)"] = time.monotonic() - began
    return figures


class CountingProxy:
    """Passes connections on to an engine's socket, and counts the requests and the bytes in both directions."""

    def __init__(self, engine_socket: Path) -> None:
        self._engine_socket = engine_socket
        self.requests = 0
        self.bytes = 0

    async def serve(self, client: trio.SocketStream) -> None:
        engine = await trio.open_unix_socket(self._engine_socket)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._copy, client, engine)
            nursery.start_soon(self._copy, engine, client)

    async def _copy(self, source: trio.SocketStream, target: trio.SocketStream) -> None:
        async with target:
            with suppress(trio.BrokenResourceError, trio.ClosedResourceError):
                async for data in source:
                    self.requests += data.count(b" HTTP/1.1\r\n")
                    self.bytes += len(data)
                    await target.send_all(data)


def measure_load(swarm: RealSwarm, context: str, proxy: CountingProxy) -> dict[str, float]:
    processes = psutil.Process().children(recursive=True)
    engines = [process for process in processes if process.name() == "dockerd"]
    runtimes = [process for process in processes if process.name().startswith("containerd")]  # these read the usage
    runtimes_before_s = cpu_s(runtimes)
    cpu_before_s = cpu_s(engines)
    time.sleep(IDLE_S)
    baseline_s = cpu_s(engines) - cpu_before_s
    runtimes_baseline_s = cpu_s(runtimes) - runtimes_before_s
    with on_terminal(RealCluster(swarm.directory), f"--docker {context}", 160, 48) as terminal:
        terminal.type("", " app000 ")
        watch(terminal, 5)
        requests_before = proxy.requests
        bytes_before = proxy.bytes
        cpu_before_s = cpu_s(engines)
        runtimes_before_s = cpu_s(runtimes)
        watch(terminal, IDLE_S)
        totals = {
            "requests": proxy.requests - requests_before,
            "MB": (proxy.bytes - bytes_before) / 1e6,
            "dockerd's CPU seconds": cpu_s(engines) - cpu_before_s,
            "baseline: dockerd's CPU seconds": baseline_s,
            "containerd's CPU seconds": cpu_s(runtimes) - runtimes_before_s,
            "baseline: containerd's CPU seconds": runtimes_baseline_s,
        }
    added_s = totals["dockerd's CPU seconds"] + totals["containerd's CPU seconds"] - baseline_s - runtimes_baseline_s
    figures = {f"{name} a minute": total * 60 / IDLE_S for name, total in totals.items()}
    return figures | {"added to both (% of a core)": 100 * added_s / IDLE_S}


async def load_runs(swarm: RealSwarm) -> list[dict[str, float]]:
    proxy = CountingProxy(swarm.nodes[0].socket)
    async with serve_private_socket(proxy.serve, USUAL_PARENT) as path:
        swarm.docker("context", "create", "counted", "--docker", f"host=unix://{path}")
        return [await trio.to_thread.run_sync(measure_load, swarm, "counted", proxy) for _ in range(RUNS)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    cases = parser.add_mutually_exclusive_group()
    cases.add_argument("--running", type=int, metavar="TASKS", help="how many running tasks")
    cases.add_argument("--load", type=int, metavar="SERVICES", help=f"how many services of {REPLICAS} tasks")
    options = parser.parse_args()
    with real_swarm() as swarm:
        os.environ.update(swarm.environment)
        if options.running:
            start_tasks(swarm, options.running)
        else:
            trio.run(populate, swarm.context, options.load or SERVICES)
        if options.running or options.load:
            runs = trio.run(load_runs, swarm)
        else:
            runs = [measure(swarm, run) for run in range(1, RUNS + 1)]
    for name in runs[0]:
        values = [run[name] for run in runs]
        print(f"{name}: {statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f})")


if __name__ == "__main__":
    main()
