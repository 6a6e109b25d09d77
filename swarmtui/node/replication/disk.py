"""Performs the Raft core's disk effects in order, on the disk thread.

Consecutive Writes share one write and one sync. Every acknowledgement waits for them, so they start in the step that
produces them. The other effects (compaction and snapshots) are rare, and run in the task of `Disk.run`.

A disk failure ends the node: after a failed sync the disk's contents are unknown, and only a new process may read them.
A temporary error, such as a lack of space or file descriptors, is retried until it goes away. Meanwhile a leader sees
the disk as slow.
"""

from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial

import outcome
import trio

from swarmtui.node.wakeup import Wakeup
from swarmtui.raft.effects import Compact, InstallSnapshot, ReadChunk, Write, WriteChunk
from swarmtui.raft.entries import Entry
from swarmtui.raft.inputs import ChunkOutcome, ChunkRead, ChunkWritten, Input, Written
from swarmtui.storage.errors import DiskRefuses
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.snapshots import SnapshotFiles
from swarmtui.storage.worker import DiskWorker

RETRY_FIRST_S = 0.01  # the retry delay doubles from this up to RETRY_MAX_S
RETRY_MAX_S = 1.0
BLOCK_MAX_S = 0.002  # the longest that the event loop blocks on a write; about ten times a fast disk's latency
NO_BLOCK_AFTER_SLOW_S = 10 * BLOCK_MAX_S  # the period without blocking after a slow write; caps stalls at 10 %

MayBlock = Callable[[], bool]
"""A callback that returns whether the event loop is idle and may block on a write."""

DiskEffect = Write | Compact | ReadChunk | WriteChunk | InstallSnapshot


class Disk:
    """The queue of a manager's disk effects.

    `written` is called when Writes are durable, and `installed` when the log on disk follows a leader's snapshot.
    `discarded` is called with the entries dropped from memory, after old files were unlinked. `on_refusal` is called
    for each new temporary error, and when the disk works again. `refusal` is the current temporary error, or "".
    """

    def __init__(
        self,
        storage: RaftStorage,
        snapshots: SnapshotFiles,
        worker: DiskWorker,
        feed: Callable[[Input], None],
        written: Callable[[Written], None],
        installed: Callable[[InstallSnapshot], Awaitable[None]],
        discarded: Callable[[list[Entry]], None] = lambda dropped: None,
        on_refusal: Callable[[str], None] = lambda text: None,
    ) -> None:
        self.refusal = ""
        self._on_refusal = on_refusal
        self._refused_writes: list[Write] = []  # writes that failed temporarily; they are retried first
        self._storage = storage
        self._snapshots = snapshots
        self._worker = worker
        self._feed = feed
        self._on_written = written
        self._on_installed = installed
        self._on_discarded = discarded
        self._queue: deque[DiskEffect] = deque()
        self._is_busy = False  # an effect is in progress or waiting for a retry, so the next one may not start
        self._no_block_until = float("-inf")  # after a slow write: when the event loop may block on a write again
        self._failure: Exception | None = None
        self._wakeup = Wakeup()  # wakes the task of `run`

    def enqueue(self, effect: DiskEffect) -> None:
        """Add an effect to the queue. `start_writes` starts the queued effects in order."""
        self._queue.append(effect)

    def start_writes(self, may_block: MayBlock) -> Written | None:
        """Start the next queued effects, unless the disk is busy.

        If `may_block` allows it, block briefly and return the result, because a fast disk finishes sooner than the
        event loop could sleep and wake up. This makes single writes about 10 % faster. Otherwise return None, and
        `written` is called later.
        """
        writes = self._take_writes()
        if not writes:
            return None
        on_done = partial(self._on_write_done, writes)
        now = trio.current_time()
        if now < self._no_block_until or not may_block():
            self._worker.begin(on_done, self._storage.write_many, writes)
            return None
        result = self._worker.attempt(on_done, BLOCK_MAX_S, self._storage.write_many, writes)
        if result is None:
            self._no_block_until = now + BLOCK_MAX_S + NO_BLOCK_AFTER_SLOW_S
            return None
        try:
            is_written = self._handle_write_result(writes, result)
        except Exception as error:  # a disk failure, which `run` raises
            self._fail(error)
            return None
        return Written(writes[-1].sequence) if is_written else None

    def _take_writes(self) -> list[Write]:
        """Take the Writes at the head of the queue. If another kind of effect is first, wake `run` for it."""
        writes: list[Write] = []
        if self._is_busy or not self._queue or self._failure is not None:
            return writes
        self._is_busy = True
        if not isinstance(self._queue[0], Write):
            self._wakeup.set()
        while self._queue and isinstance(self._queue[0], Write):
            writes.append(self._queue.popleft())  # type: ignore[arg-type]
        return writes

    def _start_queued_writes(self) -> None:
        writes = self._take_writes()
        if writes:
            self._worker.begin(partial(self._on_write_done, writes), self._storage.write_many, writes)

    def _handle_write_result(self, writes: list[Write], result: outcome.Outcome[None]) -> bool:
        """Return whether the Writes are durable. After a temporary error, `run` retries them and the queue waits."""
        try:
            result.unwrap()
        except DiskRefuses as refusal:
            self._refused_writes = writes
            self._set_temporary_error(str(refusal))
            self._wakeup.set()
            return False
        self._is_busy = False
        return True

    def _on_write_done(self, writes: list[Write], result: outcome.Outcome[None]) -> None:
        try:
            if self._handle_write_result(writes, result):
                self._start_queued_writes()  # keep the disk busy while the core handles the result
                self._on_written(Written(writes[-1].sequence))
        except Exception as error:  # an error of the disk or the core, which `run` raises
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        self._failure = error
        self._wakeup.set()

    async def run(self) -> None:
        """Perform the retries and the rare effects, until cancelled. Raises DiskFailure or InvariantViolation."""
        while True:
            await self._wakeup.wait()
            if self._failure is not None:
                raise self._failure
            if self._refused_writes:
                writes = self._refused_writes
                self._refused_writes = []
                await self.run_with_retries(self._storage.write_many, writes)
                self._feed(Written(writes[-1].sequence))
            else:
                await self._carry_out(self._queue.popleft())
            self._is_busy = False
            self._start_queued_writes()

    async def run_with_retries[*Arguments, T](self, work: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
        """Run `work` on the disk thread, and retry it after each temporary error."""
        pause_s = RETRY_FIRST_S
        while True:
            try:
                result = await self._worker.run(work, *arguments)
            except DiskRefuses as refusal:
                self._set_temporary_error(str(refusal))
            else:
                self._set_temporary_error("")
                return result
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, RETRY_MAX_S)

    def clear_temporary_error(self) -> None:
        """Forget the last temporary error, which may be out of date. It is reported again if it recurs."""
        if not self._is_busy:
            self.refusal = ""

    def _set_temporary_error(self, refusal: str) -> None:
        if refusal != self.refusal:
            self._on_refusal(refusal or "the disk accepts writes again")
        self.refusal = refusal

    async def _carry_out(self, effect: DiskEffect) -> None:
        """Perform an effect other than a Write."""
        match effect:
            case Compact():
                try:
                    await self._worker.run(self._storage.compact, effect.index)
                    await self._worker.run(self._snapshots.discard_older)
                except DiskRefuses as refusal:  # the next compaction removes the files
                    self._set_temporary_error(str(refusal))
                else:
                    self._set_temporary_error("")
                self._on_discarded(effect.forgotten)
            case ReadChunk():
                try:
                    data = await self._worker.run(self._snapshots.read, effect.mark, effect.offset, effect.bytes_max)
                except DiskRefuses:  # the core requests the chunk again
                    return
                self._feed(ChunkRead(effect.peer, effect.mark, effect.offset, data or b"", missing=data is None))
            case WriteChunk():
                try:
                    chunk_outcome, next_offset = await self._worker.run(
                        self._snapshots.receive, effect.mark, effect.offset, effect.data
                    )
                except DiskRefuses as refusal:  # the leader resends the chunk; retrying here would delay votes
                    self._set_temporary_error(str(refusal))
                    chunk_outcome = ChunkOutcome.STORED
                    next_offset = effect.offset
                else:
                    self._set_temporary_error("")
                self._feed(ChunkWritten(effect.mark, next_offset, chunk_outcome))
            case InstallSnapshot():
                await self.run_with_retries(self._storage.install, effect.mark, effect.kept)
                await self._on_installed(effect)
                self._on_discarded([])
