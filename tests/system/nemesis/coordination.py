"""Watchers and lock users of a real cluster, which use the public client and record what it tells them."""

import random
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Any

import attrs
import trio

import swarmtui
from swarmtui.client import ClientError, KeyChange
from swarmtui.client.kv import KeyList, Keys
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.operations import Remove, Result, Transaction
from swarmtui.objects.records import KeyValue
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.lock_history import LockHold
from swarmtui.sim.checkers.watch_history import Watched
from tests.system.nemesis.recorder import REFUSED_S, SHARED, Record

WATCH_S = 5.0  # the mean duration of a watch
LAST_KEY = f"{SHARED}last"  # written after all other keys, so a watch that reports it has caught up
LOCK = "nemesis"
HOLD_S = 0.05  # the mean time for which the lock is held
IMPATIENT_SHARE = 0.2
IMPATIENT_S = 0.003  # enough to send a write, and seldom enough to commit it
TTLS_S = (6.0, 30.0)  # one that often ends during a fault, and one that outlasts most


class Watcher:
    """Runs one watch after another. Each starts from any earlier list, so the history that it needs may be gone."""

    def __init__(self, cluster: swarmtui.Cluster, record: Record, name: str, rng: random.Random) -> None:
        self.cluster, self.record, self.name, self.rng = cluster, record, name, rng
        self.lists: list[KeyList] = []

    async def run(self, until: trio.Event) -> None:
        while not until.is_set():
            with trio.move_on_after(self.rng.expovariate(1 / WATCH_S)):
                try:
                    self.lists.append(await self.cluster.kv.list(SHARED))
                    await self.watch(self.rng.choice(self.lists))
                except ClientError:
                    await trio.sleep(REFUSED_S)

    async def watch(self, listed: KeyList, on_change: Callable[[KeyChange], Awaitable[bool]] | None = None) -> Watched:
        """Watch until cancelled, or until `on_change` returns True."""
        watched = Watched(self.name, SHARED, listed.version, _versions(listed))
        self.record.watches.append(watched)
        async with aclosing(self.cluster.kv.watch(SHARED, after=listed.version)) as changes:
            async for change in changes:
                watched.changes.append(change)
                if on_change is not None and await on_change(change):
                    break
        return watched

    async def watch_to_the_end(self) -> Watched:
        """Watch the healed cluster from the oldest list, until it is certain that no change is left."""

        async def has_caught_up(change: KeyChange) -> bool:
            if change.key != LAST_KEY or change.version != version:
                return False
            if change.missed:  # the rest of the gap follows, so end with an ordinary change
                await write_last_key()
            return not change.missed

        async def write_last_key() -> None:
            nonlocal version
            value, began = f"{self.name} after {version}".encode(), trio.current_time()
            version = await self.cluster.kv.put(LAST_KEY, value)
            write = Operation(
                client=self.name, key=LAST_KEY, kind=OperationKind.PUT, began=began, value=value, version=version
            )
            self.record.history.append(attrs.evolve(write, ended=trio.current_time(), ending=OperationEnding.DONE))

        version = 0
        await write_last_key()
        watched = await self.watch(self.lists[0], has_caught_up)
        watched.final = _versions(await self.cluster.kv.list(SHARED))
        return watched


def _versions(keys: KeyList) -> dict[str, int]:
    return {one.key: one.version for one in keys}


class ImpatientState:
    """A client's access to the store that sometimes gives up at once on the write that takes a waiter's turn.

    Otherwise that write would have an unknown outcome only in an outage of over ten seconds that began just then.
    """

    def __init__(self, state: ReplicatedState, rng: random.Random) -> None:
        self._state, self._rng = state, rng

    def __getattr__(self, name: str) -> Any:
        return getattr(self._state, name)

    async def transact(self, transaction: Transaction) -> Result:
        first = transaction.operations[0]
        if isinstance(first, Remove) and first.table == KeyValue.TABLE and self._rng.random() < IMPATIENT_SHARE:
            return await self._state.transact(transaction, timeout_s=IMPATIENT_S)
        return await self._state.transact(transaction)


class LockUser:
    """Takes the lock over and over. It waits without a timeout, so it finishes only if the lock gets to it."""

    def __init__(self, cluster: swarmtui.Cluster, record: Record, name: str, rng: random.Random) -> None:
        self.record, self.name, self.rng = record, name, rng
        self.keys = Keys(ImpatientState(cluster._state, rng))
        self.is_finished = False

    async def run(self, until: trio.Event) -> None:
        while not until.is_set():
            with suppress(ClientError):
                await self._hold_once()
            await trio.sleep(REFUSED_S)
        self.is_finished = True

    async def _hold_once(self) -> None:
        async with self.keys.lock(LOCK, ttl_s=self.rng.choice(TTLS_S), holder=self.name) as fence:
            began = trio.current_time()
            try:
                await trio.sleep(self.rng.expovariate(1 / HOLD_S))
            finally:
                # If this process was held up, the lock promises nothing beyond the end of its lease.
                ended = trio.current_time() + min(0.0, fence.left_s())
                if ended > began:
                    self.record.holds.append(LockHold(self.name, began, ended, fence.version))
