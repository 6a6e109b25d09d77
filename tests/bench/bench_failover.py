"""How long writes stop when the leader is killed: `python -m tests.bench.bench_failover [--managers 3,5] [--kills 10]`.

Defaults: TLS and fdatasync on, no `--workers`, no services. Nothing is asserted. Two figures a kill, each with the
milestones of the managers that are left (from their events; one machine, one clock):

- *idle*: one client that is connected to the leader; the leader gets SIGKILL, and the client writes one key again and
  again, from that moment on, until one write is acknowledged: SIGKILL to that acknowledgement;
- *loaded*: a hundred tasks of one client write without a pause; the longest time around the SIGKILL in which no write
  at all was acknowledged.

It also counts the terms that each kill costs. `--busy 8` runs eight processes that spin beside the cluster.
"""

import argparse
import contextlib
import itertools
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import attrs
import psutil
import trio

import swarmtui
from swarmtui.client.errors import ClientError
from swarmtui.objects.events import Event
from swarmtui.wire.node_calls import Observe
from tests.bench.bench_cluster import command, report

WRITERS = 100
LOADED_BEFORE_S = 1.0
LOADED_AFTER_S = 1.5
QUIET_S = 1.0  # before an idle kill, so that the last restart and the polls have no effect
EVENTS_QUIET_S = 0.2
CAUGHT_UP_ENTRIES = 50  # a restarted node has caught up when it lacks fewer entries than this
LIMIT_S = 30.0
VALUE = b"x" * 256


@attrs.frozen
class Failover:
    """`gap_s` is the time without writes. `milestones` are (milliseconds after the SIGKILL, node, text)."""

    gap_s: float
    milestones: tuple[tuple[float, str, str], ...]
    outcomes: str = ""


async def acknowledged(cluster: swarmtui.Cluster, key: str, fates: dict[str, int]) -> bool:
    try:
        await cluster.kv.put(key, VALUE)
    except ClientError as error:
        fates[type(error).__name__] = fates.get(type(error).__name__, 0) + 1
        return False
    return True


async def milestones(cluster: swarmtui.Cluster, killed_at: float) -> tuple[tuple[float, str, str], ...]:
    """Collect the remaining managers' events about the election."""
    told: list[Event] = []

    async def listen(name: str) -> None:
        with contextlib.suppress(ClientError):
            async for event in cluster.stream(name, Observe(after_seq=-1, marks=False)):
                if isinstance(event, Event) and event.time >= killed_at and event.kind in ("election", "raft"):
                    told.append(event)  # noqa: PERF401 - what was told before the stream broke counts too

    async with trio.open_nursery() as nursery:
        nursery.cancel_scope.deadline = trio.current_time() + EVENTS_QUIET_S
        for manager in cluster.manifest.managers:
            nursery.start_soon(listen, manager.name)
    told.sort(key=lambda event: event.time)
    return tuple(((event.time - killed_at) * 1000, event.node, event.text) for event in told)


async def leader_pid(cluster: swarmtui.Cluster) -> tuple[str, int]:
    """Return the leader, once every node follows it and has caught up."""
    with trio.fail_after(LIMIT_S):
        while True:
            status = await cluster.status()
            leader = next((node for node in status.nodes if node.name == status.leader), None)
            if leader is not None and leader.pid is not None:
                managers = [node for node in status.nodes if node.role == "manager"]
                settled = all(
                    node.term == leader.term and (node.applied or 0) >= (leader.applied or 0) - CAUGHT_UP_ENTRIES
                    for node in managers
                )
                is_ready = all(node.status == "ready" for node in status.nodes)
                if settled and is_ready and status.quorum.reachable == len(managers):
                    return leader.name, leader.pid
            await trio.sleep(0.05)


async def idle_failover(directory: Path) -> tuple[str, Failover]:
    async with swarmtui.connect(directory) as cluster:
        name, pid = await leader_pid(cluster)
        fates: dict[str, int] = {}
        await trio.sleep(QUIET_S)
        await acknowledged(cluster, "before", fates)
        killed_at, began = time.time(), time.perf_counter()
        os.kill(pid, signal.SIGKILL)
        while not await acknowledged(cluster, "after", fates):
            await trio.lowlevel.checkpoint()
        gap_s = time.perf_counter() - began
        await trio.sleep(0.05)
        return name, Failover(gap_s, await milestones(cluster, killed_at), str(fates))


async def loaded_failover(directory: Path) -> tuple[str, Failover]:
    async with swarmtui.connect(directory) as cluster:
        name, pid = await leader_pid(cluster)
        fates: dict[str, int] = {}
        answers: list[float] = []

        async def writer(number: int) -> None:
            count = 0
            while True:
                if await acknowledged(cluster, f"key-{number}-{count % 10}", fates):
                    answers.append(time.perf_counter())
                count += 1

        async with trio.open_nursery() as nursery:
            for number in range(WRITERS):
                nursery.start_soon(writer, number)
            await trio.sleep(LOADED_BEFORE_S)
            killed_at, began = time.time(), time.perf_counter()
            os.kill(pid, signal.SIGKILL)
            await trio.sleep(LOADED_AFTER_S)
            nursery.cancel_scope.cancel()
        around = [answer for answer in answers if answer > began - 0.05]
        gap_s, after = max((later - earlier, later - began) for earlier, later in itertools.pairwise(around))
        print(f"    the longest pause ended {after * 1000:.1f} ms after the SIGKILL; {len(answers)} writes", flush=True)
        return name, Failover(gap_s, await milestones(cluster, killed_at), str(fates))


async def settled_term(directory: Path) -> int:
    async with swarmtui.connect(directory) as cluster:
        await leader_pid(cluster)
        return max(node.term or 0 for node in (await cluster.status()).nodes)


async def print_memory(directory: Path) -> None:
    async with swarmtui.connect(directory) as cluster:
        host = psutil.Process((await cluster.host.report()).pid)
    size = 0
    for process in (host, *host.children(recursive=True)):
        with contextlib.suppress(psutil.NoSuchProcess):
            size += process.memory_full_info().pss
    print(f"memory of the host and all its descendants (PSS): {size / 1e9:.2f} GB", flush=True)


@contextlib.contextmanager
def busy_processes(count: int) -> Iterator[None]:
    """Run processes that spin. Each has its own session, like a node, because Linux may share the CPU by session."""
    spin = f"import os\nwhile os.getppid() == {os.getpid()}: sum(range(100_000))"
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", spin], start_new_session=True))
            stack.callback(process.kill)
        yield


async def measure(directory: Path, managers: int, kills: int, shapes: list[str], verbose: bool) -> None:
    for shape in shapes:
        gaps: list[float] = []
        terms: list[int] = []
        for _ in range(kills):
            term_before = await settled_term(directory)
            name, failover = await (idle_failover if shape == "idle" else loaded_failover)(directory)
            gaps.append(failover.gap_s * 1000)
            print(
                f"  {shape}, {name} killed: {failover.gap_s * 1000:.1f} ms, not done: {failover.outcomes}", flush=True
            )
            if verbose:
                for at_ms, node, text in failover.milestones:
                    print(f"      {at_ms:7.1f} {node} {text}")
            async with swarmtui.connect(directory) as cluster:
                await cluster.host.power(name, "start")
            terms.append(await settled_term(directory) - term_before)
        report(f"{managers} managers, {shape}: SIGKILL of the leader, writes stopped for, ms", gaps)
        print(f"    all: {' '.join(f'{gap:.0f}' for gap in sorted(gaps))}, median {statistics.median(gaps):.1f}")
        print(f"    one term in {terms.count(1)} of {kills} kills; terms of each: {' '.join(map(str, terms))}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--managers", default="3,5", help="sizes of clusters, with commas")
    parser.add_argument("--workers", type=int, default=0)
    parser.add_argument("--kills", type=int, default=10, help="of each shape")
    parser.add_argument("--shapes", default="idle,loaded")
    parser.add_argument("--busy", type=int, default=0, metavar="N", help="processes that spin meanwhile")
    parser.add_argument("--verbose", action="store_true", help="every milestone of every kill")
    given = parser.parse_args()
    print(f"load of the machine before: {os.getloadavg()[0]:.1f}, {os.cpu_count()} cores", flush=True)
    for managers in map(int, given.managers.split(",")):
        with tempfile.TemporaryDirectory(prefix="failover-") as name:
            directory = Path(name)
            (directory / "cluster.toml").write_text(
                f'[cluster]\nname = "failover"\nmanagers = {managers}\nworkers = {given.workers}\n'
            )
            try:
                up_s = command(directory, "up", "-d", "--wait-timeout", "5m")
                print(f"up took {up_s:.1f} s", flush=True)
                with busy_processes(given.busy):
                    trio.run(measure, directory, managers, given.kills, given.shapes.split(","), given.verbose)
                trio.run(print_memory, directory)
            finally:
                command(directory, "down")


if __name__ == "__main__":
    main()
