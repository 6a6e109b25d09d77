"""Measures the cost of a large store: `python -m tests.bench.bench_million [--keys 1000000]`.

Three managers with default settings (TLS and fdatasync on) overwrite existing keys with 256-byte values. It reports:
- the rate with 1,000 writes in flight, right after filling, while every manager writes a snapshot;
- that rate relative to an almost empty cluster, alternating every second so that machine noise affects both;
- the memory use, and the time for a follower to restart from its disk;
- the longest write pause while the leader takes a snapshot, and while a follower catches up by snapshot.

Pauses are measured with 100 writes in flight, until AFTER_S after the work ends, to include the deletion of old files.
"""

import argparse
import itertools
import os
import random
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from pathlib import Path

import psutil
import trio

import swarmtui
from swarmtui.client.errors import ClientError
from swarmtui.objects.operations import Put, Transaction
from swarmtui.wire.node_calls import Fate, NodeReport, TakeSnapshot
from tests.bench.bench_cluster import command

PUTS_A_TRANSACTION = 100
TRANSACTIONS_IN_FLIGHT = 20
IN_FLIGHT = 1000
WARM_UP_S = 0.2
WRITE_S = 1.0
TURNS = 20  # per cluster; long enough to include one of the large store's periodic snapshots
PAUSE_IN_FLIGHT = 100
AFTER_S = 2.0
FEW_KEYS = 10_000
AWAY_ENTRIES = 700  # more than the log keeps for followers behind a snapshot
TIMEOUT_S = 120.0


def key(number: int) -> str:
    return f"million/{number:09d}"


async def fill(cluster: swarmtui.Cluster, keys: int) -> None:
    firsts = iter(range(0, keys, PUTS_A_TRANSACTION))
    began = time.perf_counter()

    async def filler() -> None:
        for first in firsts:
            numbers = range(first, min(first + PUTS_A_TRANSACTION, keys))
            puts = tuple(Put(key(number), os.urandom(256)) for number in numbers)
            (outcome,) = await cluster.propose(Transaction(puts))
            assert outcome.fate is Fate.DONE, outcome

    async with trio.open_nursery() as nursery:
        for _ in range(TRANSACTIONS_IN_FLIGHT):
            nursery.start_soon(filler)
    seconds = time.perf_counter() - began
    print(f"filled with {keys} keys in {seconds:.0f} s, {keys / seconds:.0f} keys a second", flush=True)


async def writer(cluster: swarmtui.Cluster, own: range, acknowledged: list[float]) -> None:
    """Write random keys from `own` forever.

    Writers use separate keys, because two writes of one key cannot share an entry, which would penalize the small
    store.
    """
    while True:
        with suppress(ClientError):
            await cluster.kv.put(key(random.choice(own)), b"y" * 256)
            acknowledged.append(time.perf_counter())


async def rate(cluster: swarmtui.Cluster, keys: int) -> float:
    """Return the acknowledged writes per second."""
    acknowledged: list[float] = []
    async with trio.open_nursery() as nursery:
        for number in range(IN_FLIGHT):
            nursery.start_soon(writer, cluster, range(number, keys, IN_FLIGHT), acknowledged)
        await trio.sleep(WARM_UP_S)
        acknowledged.clear()
        began = time.perf_counter()
        await trio.sleep(WRITE_S)
        seconds = time.perf_counter() - began
        nursery.cancel_scope.cancel()
    return len(acknowledged) / seconds


async def compare_rates(small: swarmtui.Cluster, large: swarmtui.Cluster, keys: int) -> None:
    """Compare the write rates of the two clusters, measuring them alternately."""
    turns = [(await rate(small, FEW_KEYS), await rate(large, keys)) for _ in range(TURNS)]
    few, many = (statistics.mean(rates) for rates in zip(*turns, strict=True))
    ratios = [one / other for other, one in turns]
    error = statistics.stdev(ratios) / TURNS**0.5
    print(f"writes, 1000 in flight: {few:.0f}/s among {FEW_KEYS} keys, {many:.0f}/s among {keys}")
    print(f"ratio {statistics.mean(ratios):.2f} +-{error:.2f}", flush=True)


async def measure_under_load(
    cluster: swarmtui.Cluster, keys: int, what: str, work: Callable[[], Awaitable[None]]
) -> None:
    """Print how long `work` takes under a write load, and the longest pause of the writes."""
    acknowledged: list[float] = []
    async with trio.open_nursery() as nursery:
        for number in range(PAUSE_IN_FLIGHT):
            nursery.start_soon(writer, cluster, range(number, keys, PAUSE_IN_FLIGHT), acknowledged)
        await trio.sleep(1.0)
        began = time.perf_counter()
        await work()
        seconds = time.perf_counter() - began
        await trio.sleep(AFTER_S)
        ended = time.perf_counter()
        nursery.cancel_scope.cancel()

    def pause(answers: list[float]) -> float:
        return max((later - earlier for earlier, later in itertools.pairwise(answers)), default=0.0) * 1000

    before = pause([answer for answer in acknowledged if answer < began])
    meanwhile = pause([began, *(answer for answer in acknowledged if answer >= began), ended])
    count = sum(answer >= began for answer in acknowledged)
    print(
        f"{what}: {seconds:.1f} s, {count / (ended - began):.0f} writes a second meanwhile, "
        f"longest pause {meanwhile:.0f} ms (the second before: {before:.0f} ms)",
        flush=True,
    )


async def try_report(cluster: swarmtui.Cluster, name: str) -> NodeReport | None:
    try:
        return await cluster.report(name, 2.0)
    except ClientError:
        return None


async def caught_up(cluster: swarmtui.Cluster, name: str, leader: str) -> NodeReport:
    with trio.fail_after(TIMEOUT_S):
        while True:
            theirs, ours = await try_report(cluster, name), await try_report(cluster, leader)
            if theirs is not None and ours is not None and theirs.applied >= ours.commit > 0:
                return theirs
            await trio.sleep(0.05)


async def snapshot(cluster: swarmtui.Cluster, name: str) -> None:
    """Make a manager take a snapshot of everything it has applied, and wait for it."""
    applied = (await cluster.report(name)).applied
    answer = await cluster.ask(name, TakeSnapshot())
    assert not answer.refused, answer
    with trio.fail_after(TIMEOUT_S):
        while (await cluster.report(name)).snapshot < applied:
            await trio.sleep(0.01)


async def memory(cluster: swarmtui.Cluster, keys: int, empty: dict[str, int]) -> dict[str, int]:
    resident = {
        node.name: psutil.Process(node.pid).memory_info().rss for node in (await cluster.status()).nodes if node.pid
    }
    for name, size in resident.items():
        per_key = f", {(size - empty[name]) / keys:.0f} bytes a key" if name in empty else ""
        print(f"{name}: {size / 1e6:.0f} MB resident{per_key}", flush=True)
    return resident


async def measure(directory: Path, beside_it: Path, keys: int) -> None:
    async with swarmtui.connect(directory) as cluster, swarmtui.connect(beside_it) as small:
        for one in (small, cluster):
            await fill(one, FEW_KEYS)
            await rate(one, FEW_KEYS)  # warm-up
        empty = await memory(cluster, keys, {})
        await fill(cluster, keys)
        await memory(cluster, keys, empty)
        print(f"right after the filling: {await rate(cluster, keys):.0f} writes a second", flush=True)
        async with trio.open_nursery() as nursery:
            for node in cluster.manifest.managers:
                nursery.start_soon(snapshot, cluster, node.name)
        await compare_rates(small, cluster, keys)
        leader = (await cluster.status()).leader
        follower = next(node.name for node in cluster.manifest.managers if node.name != leader)
        await measure_under_load(cluster, keys, "snapshot of the leader", lambda: snapshot(cluster, leader))

        began = time.perf_counter()
        await cluster.host.power(follower, "restart")
        await caught_up(cluster, follower, leader)
        print(f"follower restarted until it has caught up, idle: {time.perf_counter() - began:.1f} s", flush=True)

        await cluster.host.power(follower, "kill")
        for number in range(AWAY_ENTRIES):  # sequential, so that each write is its own entry
            await cluster.propose(Transaction((Put(key(number), b"z" * 256),)))
        await snapshot(cluster, leader)
        mark = (await cluster.report(leader)).snapshot

        async def comes_back() -> None:
            await cluster.host.power(follower, "start")
            await caught_up(cluster, follower, leader)

        await measure_under_load(cluster, keys, "follower that was away catches up", comes_back)
        theirs = await cluster.report(follower)
        print(f"by snapshot: {theirs.snapshot >= mark} (its {theirs.snapshot}, the leader's {mark})", flush=True)
        await memory(cluster, keys, empty)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=1_000_000)
    keys = parser.parse_args().keys
    with tempfile.TemporaryDirectory(prefix="million-") as name, ExitStack() as stack:
        print(f"load of the machine before: {os.getloadavg()[0]:.1f}, {os.cpu_count()} cores", flush=True)
        directories = [Path(name) / size for size in ("large", "small")]
        for directory in directories:
            directory.mkdir()
            (directory / "cluster.toml").write_text('[cluster]\nname = "million"\nmanagers = 3\nworkers = 0\n')
            stack.callback(command, directory, "down")
            command(directory, "up", "-d")
        trio.run(measure, *directories, keys)


if __name__ == "__main__":
    main()
