"""`cluster.kv`: linearizable reads, writes of one or several keys, locks and watches."""

from collections.abc import AsyncGenerator, Awaitable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from swarmtui.client.arguments import as_bytes, as_text, as_version
from swarmtui.client.atomic_write import AtomicWrite, describe_conflict, found_version, no_such_key
from swarmtui.client.elections import read_consistent
from swarmtui.client.errors import Conflict, Refused, TryAgain
from swarmtui.client.key_changes import KeyChange, watch_keys
from swarmtui.client.locks.fence import Fence, guarding_fences
from swarmtui.client.locks.guarded_writes import write_guarded
from swarmtui.client.locks.holding import Locks
from swarmtui.client.locks.lease import GRACE_S
from swarmtui.client.locks.reusable import AsyncLock
from swarmtui.client.lookups import Lookups
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.objects.encoding.one_put import OnePut
from swarmtui.objects.lock_keys import LOCK_PREFIX, short_holder
from swarmtui.objects.operations import Put, Remove, Result, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.node_calls import Consistency, ListRecords


class KeyList(list[KeyValue]):
    """The result of `kv.list`. A watch after `version` yields exactly the changes that the list does not reflect."""

    def __init__(self, keys: Iterable[KeyValue] = (), version: int = 0) -> None:
        super().__init__(keys)
        self.version = version


class Keys:
    """`cluster.kv`: the key-value store. Values are bytes; strings are encoded as UTF-8."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state
        self._locks = Locks(state)
        # Bound directly: a forwarding method would add 4 % to the cost of a read.
        self.get = Lookups(state).get

    async def put(self, key: str, value: bytes | str, *, fence: Fence | None = None) -> int:
        """Set a key and return its new version. With a `fence`, raise LockLost instead unless its lock is held."""
        return (await self._set(as_text("key", key), as_bytes(value), None, fence)).index

    async def cas(self, key: str, expected: int | None, value: bytes | str, *, fence: Fence | None = None) -> int:
        """Set a key if it is at version `expected` (0 or None: absent), and return its new version. Raises Conflict.
        For `fence`, see `put`."""
        return (await self._set(as_text("key", key), as_bytes(value), as_version("expected", expected), fence)).index

    async def delete(self, key: str, *, expected: int | None = None, fence: Fence | None = None) -> None:
        """Delete a key. Raises Refused if it does not exist, even with `expected`, or Conflict if it has another
        version than `expected`. Unlike in `cas`, None compares nothing. For `fence`, see `put`."""
        if expected is not None:
            expected = as_version("expected", expected)
        try:
            await self._set(as_text("key", key), None, expected, fence)
        except Conflict as error:  # the store says that the spec was changed, but a key has none
            reason = describe_conflict(key, error.expected, error.found)
            raise Conflict(error.expected, error.found, reason) from None
        except Refused as error:
            if error.rule == Verdict.ABSENT:
                raise no_such_key(key) from None
            raise

    async def write(
        self,
        changes: Mapping[str, bytes | str | None],
        *,
        expected: Mapping[str, int | None] | None = None,
        fence: Fence | None = None,
    ) -> int:
        """Apply all changes or none, and return the keys' new version. A value of None deletes its key.

        Raises Conflict unless every key in `expected`, changed or not, is at its version (0 or None: absent). Raises
        Refused if a key to delete does not exist, or if the write is too large. For `fence`, see `put`.
        """
        write = AtomicWrite.from_arguments(changes, expected)
        try:
            return (await write_guarded(self._state, guarding_fences(), fence, *write.operations())).index
        except Refused as refusal:
            raise await self._error_with_key(write, refusal) from None

    async def _error_with_key(self, write: AtomicWrite, refusal: Refused) -> Refused:
        """Return the error for a refused write. Raises TryAgain if an outage hides whether a condition has failed."""
        keys = write.possible_causes(refusal)
        if len(keys) == 1:
            return write.error_among(refusal, {keys[0]: found_version(refusal)})
        try:
            versions = await self._read_versions(keys)
        except TryAgain:
            if write.has_two_meanings(refusal):
                raise
            versions = {}
        return write.error_among(refusal, versions)

    async def _read_versions(self, keys: Sequence[str]) -> dict[str, int]:
        """Return the version of each key, or 0 if it is absent. The reads are concurrent, so they share one call."""
        versions = dict.fromkeys(keys, 0)

        async def read(key: str) -> None:
            if record := await self.get(key):
                versions[key] = record.version

        async with open_unwrapping_nursery() as nursery:
            for key in keys:
                nursery.start_soon(read, key)
        return versions

    def _set(self, key: str, value: bytes | None, expected: int | None, fence: Fence | None) -> Awaitable[Result]:
        """Set a key, or delete it if `value` is None."""
        fences = guarding_fences()
        if key.startswith(LOCK_PREFIX):
            return self._set_unless_locked(key, value, expected, fences, fence)
        return self._commit(key, value, expected, fences, fence)

    def _commit(
        self, key: str, value: bytes | None, expected: int | None, fences: Sequence[Fence], fence: Fence | None
    ) -> Awaitable[Result]:
        if value is None:
            return write_guarded(self._state, fences, fence, Remove(KeyValue.TABLE, key, version=expected))
        if fences or fence is not None:
            return write_guarded(self._state, fences, fence, Put(key, value, expected))
        return self._state.transact(OnePut(key, value, expected))

    async def _set_unless_locked(
        self, key: str, value: bytes | None, expected: int | None, fences: Sequence[Fence], fence: Fence | None
    ) -> Result:
        """Write a key under the prefix of locks, unless it belongs to a holder or a waiter. Raises Refused if it does.

        Changing such a key could let two clients hold the lock at once.
        """
        while True:
            record = await read_consistent(self.get, key)
            if record is not None and record.lease:
                owner = short_holder(record.value)
                raise Refused("held", f"key {key} belongs to a lock; it is deleted when its owner ({owner}) ends")
            if expected is not None:
                return await self._commit(key, value, expected, fences, fence)
            version = 0 if record is None else record.version
            with suppress(Conflict):  # a lock may have taken the key since it was read
                return await self._commit(key, value, version, fences, fence)

    async def list(self, prefix: str = "", *, consistency: Consistency = Consistency.LINEARIZABLE) -> KeyList:
        """Return all keys with this prefix, sorted, and the `version` to watch from."""
        records = await self._state.records(KeyValue.TABLE, consistency=consistency, prefix=as_text("prefix", prefix))
        return KeyList((record for record in records.records if isinstance(record, KeyValue)), records.index)

    async def names(self, prefix: str = "", *, consistency: Consistency = Consistency.LINEARIZABLE) -> Sequence[str]:
        """Return the keys with this prefix, sorted, without fetching their values."""
        call = ListRecords((KeyValue.TABLE,), consistency, prefix=as_text("prefix", prefix), omit_values=True)
        response = await self._state.read(call)
        return [record.id for record in response.records]

    async def previews(
        self, prefix: str = "", *, consistency: Consistency = Consistency.LINEARIZABLE
    ) -> Sequence[tuple[KeyValue, int]]:
        """Like `list`, but a value may be cut after its first KiB. Each key comes with the size of its whole value."""
        call = ListRecords((KeyValue.TABLE,), consistency, prefix=as_text("prefix", prefix), shorten_values=True)
        response = await self._state.read(call)
        keys = (record for record in response.records if isinstance(record, KeyValue))
        return [(key, response.value_sizes.get(key.id, len(key.value))) for key in keys]

    def lock(
        self,
        name: str,
        *,
        timeout_s: float | None = None,
        ttl_s: float | None = None,
        grace_s: float = GRACE_S,
        holder: str = "",
    ) -> AsyncLock:
        """Hold a cluster-wide lock: `async with cluster.kv.lock("deploy") as fence`. `fence.version` increases with
        each holder. Waits up to `timeout_s` (None: forever, 0: not at all), then raises LockHeld. A killed holder keeps
        the lock for up to `ttl_s` (default 6 s, longer if elections are slow), counted anew after each election. If
        the lock is lost, the block is cancelled `grace_s` before anyone else can acquire it, and LockLost is raised.
        A write of keys in the block is applied only while the lock is held, and otherwise raises LockLost. `holder`
        becomes the value of the key `locks/NAME`. As a decorator, the lock is held during each call.
        """
        return AsyncLock(partial(self._locks.hold, name, timeout_s, ttl_s, grace_s, holder))

    def watch(self, prefix: str = "", *, after: int = 0) -> AsyncGenerator[KeyChange]:
        """Yield changes to keys with this prefix in order, starting now or after version `after`. If the history is no
        longer available or the reader falls too far behind, the watch skips to the current values and sets `missed`.
        A change whose key is "" stands for changes that it cannot name. Changes can share a version, so apply them
        together once one has `more` unset, and resume after that one's version.
        Raises NoHost or NoCluster when the cluster is stopped or deleted."""
        return watch_keys(self._state, as_text("prefix", prefix), as_version("after", after or 0))
