"""A client that keeps writing, reading, watching and holding a lock, and records what succeeds."""

import itertools
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import trio

from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.util.errors import ExpectedError


class Failure(NamedTuple):
    began: float
    ended: float
    text: str


class BusyClient:
    """`node` is the node whose link faults apply to it, or "" for the administrator."""

    def __init__(self, node: str, credentials: Path, interval_s: float) -> None:
        self.node = node
        self.name = f"task-on-{node}" if node else "admin"
        self._credentials = credentials
        self._interval_s = interval_s
        self.acknowledged: dict[str, float] = {}  # when each key was written
        self.watched: set[str] = set()
        self.failures: list[Failure] = []
        self.lock_error = ""

    async def run(self) -> None:
        async with connect_to(self._credentials) as cluster, trio.open_nursery() as nursery:
            version = (await cluster.kv.list(self.name)).version
            nursery.start_soon(self._watch, cluster, version)
            await nursery.start(self._hold_lock, cluster)
            for number in itertools.count():
                await self._write_and_read(cluster, f"{self.name}/{number}")
                await trio.sleep(self._interval_s)

    async def write_once_over_new_connections(self) -> None:
        with self._recording_failure("connect"):
            async with connect_to(self._credentials) as cluster:
                await self._write_and_read(cluster, f"{self.name}/new")

    async def _write_and_read(self, cluster: Cluster, key: str) -> None:
        with self._recording_failure("write and read"):
            await cluster.kv.put(key, "value")
            self.acknowledged[key] = trio.current_time()
            assert await cluster.kv.get(key) is not None, f"{self.name} cannot read its write of {key}"

    async def _watch(self, cluster: Cluster, version: int) -> None:
        async for change in cluster.kv.watch(self.name, after=version):
            self.watched.add(change.key)

    async def _hold_lock(self, cluster: Cluster, task_status: trio.TaskStatus) -> None:
        try:
            async with cluster.kv.lock(self.name):
                task_status.started()
                await trio.sleep_forever()
        except ExpectedError as error:
            self.lock_error = str(error)

    @contextmanager
    def _recording_failure(self, action: str) -> Iterator[None]:
        began = trio.current_time()
        try:
            yield
        except ExpectedError as error:
            text = f"{self.name} cannot {action} at {began:.2f} s: {error}"
            self.failures.append(Failure(began, trio.current_time(), text))
