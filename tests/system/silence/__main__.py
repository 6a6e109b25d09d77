"""Times every command and client call while a manager is paused, cut off or slow.

    python -m tests.system.silence [--limit 3]

The exit code is 1 if anything exceeds the limit. Each client call is made twice, and must not wait for the faulty node
the second time.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import Any

import trio

import swarmtui
from swarmtui.client import ClientError, Cluster
from tests.system.cluster.real_cluster import RealCluster
from tests.system.silence.orders import HEALING_COMMANDS, Names, asked_of_nodes, calls, execute

FILE = """
[cluster]
name = "silence"
managers = 5
workers = 1

[services.s]
command = ["sleep", "100000"]
"""
GIVE_UP_S = 30.0
AGAIN_S = 1.0  # the limit for the second call

Trouble = Callable[[Cluster, str], Awaitable[Any]]


async def cut(cluster: Cluster, node: str) -> None:
    await cluster.host.partition([[node]])


async def slow(cluster: Cluster, node: str) -> None:
    for other in cluster.manifest.nodes:
        if other.name != node:
            await cluster.host.link(node, other.name, delay_ms=150)


async def pause(cluster: Cluster, node: str) -> None:
    await cluster.host.power(node, "pause")


TROUBLES: dict[str, Trouble] = {"paused": pause, "cut off": cut, "slow": slow}


class Judge:
    def __init__(self, limit_s: float) -> None:
        self.limit_s = limit_s
        self.late: list[str] = []

    async def time(self, what: str, do: Callable[[], Awaitable[Any]], limit_s: float = 0.0) -> None:
        limit_s = limit_s or self.limit_s
        began = time.monotonic()
        result: Any = "given up"
        with trio.move_on_after(GIVE_UP_S):
            try:
                result = await do()
            except ClientError as error:
                result = f"{type(error).__name__}: {error}"
        took_s = time.monotonic() - began
        if took_s > limit_s:
            self.late.append(what)
            print(f"  {took_s:5.1f} s  {what}  {result if isinstance(result, str) else ''}", flush=True)


async def settled(cluster: Cluster) -> str:
    """Wait until all nodes are ready and no fault is left, and return the leader's name."""
    with trio.fail_after(60):
        while True:
            status = await cluster.status()
            if status.leader and all(node.status == "ready" for node in status.nodes) and not status.faults:
                return status.leader
            await trio.sleep(0.1)


async def try_one(directory: Path, judge: Judge, trouble: str, whom: str) -> None:
    names = Names("n6", "s", directory)
    async with swarmtui.connect(directory) as cluster:
        leader = await settled(cluster)
        victim = leader if whom == "leader" else next(name for name in ("n1", "n2") if name != leader)
        print(f"{whom} {victim} is {trouble}", flush=True)
        await cluster.kv.put("key", "value")
        await cluster.kv.get("key")
        await TROUBLES[trouble](cluster, victim)
        for name, call in calls(cluster, names):
            await judge.time(name, call)
        for name, call in calls(cluster, names):
            await judge.time(f"{name}, again", call, AGAIN_S + call.timeout_s)
    for command in asked_of_nodes():
        words = names.words(command)
        await judge.time(" ".join(words), partial(execute, words, directory))
        if command.name in HEALING_COMMANDS:
            async with swarmtui.connect(directory) as cluster:
                await TROUBLES[trouble](cluster, victim)
    await execute(["heal"], directory)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--limit", type=float, default=3.0, help="seconds that anything may take")
    parser.add_argument("--trouble", choices=sorted(TROUBLES), action="append")
    options = parser.parse_args()
    judge = Judge(options.limit)
    with tempfile.TemporaryDirectory() as place:
        real = RealCluster(Path(place))
        try:
            real.up(FILE)
            for trouble in options.trouble or TROUBLES:
                for whom in ("leader", "follower"):
                    trio.run(try_one, real.directory / ".swarmtui", judge, trouble, whom)
        finally:
            real.run("down", "--volumes", expect=None)
    print(f"{len(judge.late)} took too long" if judge.late else "everything ended in time")
    return 1 if judge.late else 0


if __name__ == "__main__":
    sys.exit(main())
