"""A program that increments two counters and keeps a copy of all shared keys, on one connection at a time."""

import itertools
import math
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, aclosing, contextmanager, suppress
from pathlib import Path

import trio

from swarmtui.client import ClientError, Cluster, Fence, KeyChange, LockLost, Refused, TryAgain
from swarmtui.client.cluster import connect_to
from swarmtui.objects.records import KeyValue
from tests.system.virtual.coordination.interruptions import maybe_cancelling, maybe_interrupted
from tests.system.virtual.coordination.observations import Observations, Write

PREFIX = "shared/"
LOCKED_COUNTER = PREFIX + "locked"
CAS_COUNTER = PREFIX + "cas"
LOCK = "counter"

CALL_LIMIT_S = 30.0  # a read asks twice and waits for a connection; a write times out after 10 s
LEADER_WAIT_S = 20.0  # the guide's limit for a lock with a timeout of 0
LOCK_OVERRUN_S = 6.0  # to find out that there is no leader, and to leave the queue


class Program:
    """`copy` is its copy of the shared keys. It stops writing once `is_winding_down` is set."""

    def __init__(self, name: str, credentials: Path, seen: Observations, chance: random.Random) -> None:
        self.name = name
        self.copy: dict[str, KeyValue] = {}
        self.is_winding_down = False
        self.busy_count = 0  # the activities that are in the middle of a round
        self.paused_s = 0.0  # for how long its process has been paused in all
        self.scope = trio.CancelScope()
        self._credentials = credentials
        self._seen = seen
        self._chance = chance
        self._words = (f"{name}.{number}" for number in itertools.count())

    async def run(self) -> int:
        """Work until `scope` is cancelled. Now and then the connection is cancelled from outside, and opened again."""
        with self.scope:
            while True:
                with trio.CancelScope() as connection:
                    async with connect_to(self._credentials) as cluster, trio.open_nursery() as nursery:
                        nursery.start_soon(self._keep_copy, cluster)
                        for activity in (self._increment_under_lock, self._increment_with_cas, self._watch_own_write):
                            nursery.start_soon(self._repeat, activity, cluster, connection)
        return 0

    async def _repeat(
        self, activity: Callable[[Cluster], Awaitable[None]], cluster: Cluster, connection: trio.CancelScope
    ) -> None:
        chance = self._chance
        while not self.is_winding_down:
            self.busy_count += 1
            try:
                with suppress(ClientError), maybe_cancelling(connection, chance, 0.03), maybe_interrupted(chance):
                    await activity(cluster)
            finally:
                self.busy_count -= 1
            await trio.sleep(chance.uniform(0, 3))

    def _running_time_s(self) -> float:
        return trio.current_time() - self.paused_s

    @contextmanager
    def _within(self, limit_s: float, call: str) -> Iterator[None]:
        began = self._running_time_s()
        try:
            yield
        finally:
            took_s = self._running_time_s() - began
            assert took_s <= limit_s, f"{self.name}: {call} took {took_s:.1f} s"

    async def _read_counter(self, cluster: Cluster, key: str) -> KeyValue:
        with self._within(CALL_LIMIT_S, "get"):
            return await cluster.kv.get(key)

    async def _write(self, key: str, word: str, call: Awaitable[int]) -> int:
        try:
            with self._within(CALL_LIMIT_S, "a write"):
                version = await call
        except Refused, TryAgain, LockLost:
            self._seen.refused.add(word)
            raise
        self._seen.acknowledged.append(Write(key, word, version))
        return version

    async def _increment_under_lock(self, cluster: Cluster) -> None:
        timeout_s = self._chance.choice([None, None, 0, 0.5, 5])
        limit_s = math.inf if timeout_s is None else (timeout_s or LEADER_WAIT_S) + LOCK_OVERRUN_S
        async with AsyncExitStack() as stack:
            with self._within(limit_s, f"lock(timeout_s={timeout_s})"):
                fence = await stack.enter_async_context(cluster.kv.lock(LOCK, timeout_s=timeout_s))
            self._seen.check_new_holder(fence)
            increment = self._chance.choice([self._increment, self._increment_stubbornly, self._increment_in_clean_up])
            await increment(cluster, fence)

    async def _increment(self, cluster: Cluster, fence: Fence) -> None:
        # A shielded block is like one in plain code, which goes on after the lock is lost.
        with trio.CancelScope(shield=self._chance.random() < 0.5):
            counter = await self._read_counter(cluster, LOCKED_COUNTER)
            await self._work()
            await self._append_word(cluster, counter)

    async def _increment_stubbornly(self, cluster: Cluster, fence: Fence) -> None:
        """Absorb any cancellation, as asyncio code can, and write while handling an unrelated timeout."""
        counter = await self._read_counter(cluster, LOCKED_COUNTER)
        with suppress(trio.Cancelled):
            await self._work()
        with trio.CancelScope(shield=True):
            try:
                with trio.fail_after(1):
                    await self._work()
            except trio.TooSlowError:
                await self._append_word(cluster, counter)
            else:
                await self._append_word(cluster, counter)

    async def _increment_in_clean_up(self, cluster: Cluster, fence: Fence) -> None:
        counter = await self._read_counter(cluster, LOCKED_COUNTER)
        try:
            await self._work()
        finally:
            with trio.CancelScope(shield=True):
                await self._append_word(cluster, counter, fence)

    async def _work(self) -> None:
        await trio.sleep(self._chance.choice([0, 0.5, 2]))

    async def _append_word(self, cluster: Cluster, counter: KeyValue, fence: Fence | None = None) -> None:
        word = next(self._words)
        value = f"{counter.value.decode()} {word}"
        await self._write(LOCKED_COUNTER, word, cluster.kv.put(LOCKED_COUNTER, value, fence=fence))

    async def _increment_with_cas(self, cluster: Cluster) -> None:
        counter = await self._read_counter(cluster, CAS_COUNTER)
        word = next(self._words)
        value = f"{counter.value.decode()} {word}"
        try:
            await self._write(CAS_COUNTER, word, cluster.kv.cas(CAS_COUNTER, counter.version, value))
        except LockLost as error:
            raise AssertionError(f"{self.name}: another task's lock made a write fail") from error

    async def _watch_own_write(self, cluster: Cluster) -> None:
        word = next(self._words)
        key = f"{PREFIX}{word}/"
        async with aclosing(cluster.kv.watch(key)) as changes:
            version = await self._write(key, word, cluster.kv.put(key, word))
            change = await self._next_change(changes)
        assert change.missed or change.version == version or change.version in self._seen.forgotten
        await cluster.kv.delete(key)

    async def _next_change(self, changes: AsyncIterator[KeyChange]) -> KeyChange:
        while True:
            with maybe_interrupted(self._chance):
                change = await anext(changes, None)
                assert change is not None, f"{self.name}: a watch ended without a reason"
                return change

    async def _keep_copy(self, cluster: Cluster) -> None:
        """Run the guide's watch loop, and begin again after an outage."""
        while True:
            try:
                await self._list_and_watch(cluster)
            except TryAgain:
                await trio.sleep(1)

    async def _list_and_watch(self, cluster: Cluster) -> None:
        keys = await cluster.kv.list(PREFIX)
        self.copy = {record.key: record for record in keys}
        version = keys.version
        async with aclosing(cluster.kv.watch(PREFIX, after=version)) as changes:
            while (change := await self._next_change(changes)).key:
                assert change.version >= version, f"{self.name}: {change} came after version {version}"
                if not change.missed:
                    self._seen.quiet_spans.append(range(version + 1, change.version))
                    self._check_is_new(change)
                version = change.version
                if change.record:
                    self.copy[change.key] = change.record
                else:
                    self.copy.pop(change.key, None)

    def _check_is_new(self, change: KeyChange) -> None:
        """Fail if a key is given the value that it has, because no two writes have the same value."""
        known = self.copy.get(change.key)
        if known and change.record:
            assert known.value != change.record.value, f"{self.name}: a write of {change.key} was applied twice"
