"""Measures scheduling at scale: `python -m tests.bench.bench_scale [--services N]`.

It uses three real managers (TLS and fsync on), 100 workers from `light_agents` and 10,000 tasks. Each time is measured
from the request until a client that watches the store sees the result.
"""

import argparse
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import trio

import swarmtui
from swarmtui.objects.records import Task
from swarmtui.objects.states import NodeState, TaskState
from tests.bench.bench_cluster import command, spec, until

FILE = '[cluster]\nname = "scale"\nmanagers = 3\nworkers = 0\n'
CHANGES = 20
DRAINS = 3
LIMIT_S = 150.0


class Running:
    """Tracks the running tasks by watching the store."""

    def __init__(self) -> None:
        self.nodes: dict[str, str] = {}  # node ID by task ID
        self.ever: set[str] = set()
        self._changed = trio.lowlevel.ParkingLot()

    async def follow(self, cluster: swarmtui.Cluster) -> None:
        async for changed in cluster.watch_records(Task.TABLE):
            if changed.reset:
                self.nodes.clear()
            for task in changed.records:
                self.ever.add(task.id)
                if task.status.state is TaskState.RUNNING:
                    self.nodes[task.id] = task.node_id
                else:
                    self.nodes.pop(task.id, None)
            for _, task_id in changed.removed:
                self.nodes.pop(task_id, None)
            self._changed.unpark_all()

    async def until(self, count: int, none_on: str = "") -> None:
        with trio.fail_after(LIMIT_S):
            while len(self.nodes) != count or (none_on and none_on in self.nodes.values()):
                await self._changed.park()


@contextmanager
def figure(name: str, cpu_s: Callable[[], list[float]]) -> Iterator[list[float]]:
    """Yield a list to fill with times, then print their median and the CPU time per measurement."""
    times: list[float] = []
    before = cpu_s()
    yield times
    leader, agents, host = (1000 * (now - then) / len(times) for now, then in zip(cpu_s(), before, strict=True))
    took = f"{1000 * statistics.median(times):7.0f} ms, at worst {1000 * max(times):.0f}"
    print(f"{name:<48}{took}; processor: leader {leader:.0f} ms, agents {agents:.0f}, host {host:.1f}", flush=True)


async def scale_up(cluster: swarmtui.Cluster, running: Running, name: str, times: list[float]) -> None:
    """Time repeated scale-ups by one task, then scale back down."""
    replicas, count = (await cluster.services.inspect(name)).mode.replicas, len(running.nodes)
    for more in range(1, CHANGES + 1):
        began = time.perf_counter()
        await cluster.services.scale(name, replicas + more)
        await running.until(count + more)
        times.append(time.perf_counter() - began)
    await cluster.services.scale(name, replicas)
    await running.until(count)


async def measure(directory: Path, agents_pid: int, options: argparse.Namespace) -> None:
    async with swarmtui.connect(directory) as cluster, trio.open_nursery() as nursery:

        async def all_ready() -> bool:
            await trio.sleep(0.2)
            return (
                sum(node.status.state is NodeState.READY for node in await cluster.nodes.list()) == options.agents + 3
            )

        for manager in cluster.manifest.managers:  # the managers would start real processes
            await cluster.nodes.update(manager.name, availability="drain")
        await until(all_ready)
        status = await cluster.status()
        pids = [
            next(node.pid for node in status.nodes if node.name == status.leader),
            agents_pid,
            (await cluster.host.report()).pid,
        ]

        def cpu_s() -> list[float]:
            return [sum(psutil.Process(pid).cpu_times()[:2]) for pid in pids]

        running = Running()
        nursery.start_soon(running.follow, cluster)
        await cluster.services.create("small", spec=spec("small", 0))
        with figure("one more task, nothing else runs", cpu_s) as times:
            await scale_up(cluster, running, "small", times)
        each = options.tasks // options.services
        total = each * options.services
        with figure(f"{options.services} x {each} tasks, until all run", cpu_s) as times:
            began = time.perf_counter()
            for number in range(options.services):
                await cluster.services.create(f"s{number}", spec=spec(f"s{number}", each))
            await running.until(total)
            times.append(time.perf_counter() - began)
        loads = Counter(running.nodes.values())
        print(
            f"  {min(loads.values())} to {max(loads.values())} on a node, "
            f"{len(running.ever) - total - CHANGES} replaced"
        )
        with figure(f"one more task, {total} others run", cpu_s) as times:
            await scale_up(cluster, running, "small", times)
        with figure("a node drained, until its tasks run elsewhere", cpu_s) as times:
            for node_id, _ in loads.most_common(DRAINS):
                began = time.perf_counter()
                await cluster.nodes.update(node_id, availability="drain")
                await running.until(total, none_on=node_id)
                times.append(time.perf_counter() - began)
        fewer = min(each, CHANGES)  # stay within the limit of 10,000 replicas
        await cluster.services.scale("s0", each - fewer)
        await running.until(total - fewer)
        with figure(f"one more task of a service of {each}", cpu_s) as times:
            await scale_up(cluster, running, "s0", times)
        elections = (await cluster.status()).term - status.term
        print(f"{elections} elections meanwhile; the leader has {psutil.Process(pids[0]).memory_info().rss >> 20} MB")
        known, began = len(running.ever), time.perf_counter()
        psutil.Process(pids[0]).kill()
        count = len(running.nodes)
        await cluster.services.scale("small", options.agents)
        await running.until(count + options.agents)
        took, replaced = time.perf_counter() - began, len(running.ever) - known - options.agents
        print(f"leader killed, until {options.agents} more tasks run: {took:.1f} s, {replaced} replaced")
        nursery.cancel_scope.cancel()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("--agents", 100), ("--tasks", 10_000), ("--services", 100)):
        parser.add_argument(name, type=int, default=default)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `finally` stops the cluster
    with tempfile.TemporaryDirectory() as name:
        project, directory = Path(name), Path(name) / ".swarmtui"
        (project / "cluster.toml").write_text(FILE)
        try:
            command(project, "up", "-d")
            words = [sys.executable, "-m", "tests.bench.light_agents", str(directory), str(options.agents)]
            with subprocess.Popen(words, stdin=subprocess.PIPE) as agents:
                trio.run(measure, directory, agents.pid, options)
        finally:
            command(project, "down")


if __name__ == "__main__":
    main()
