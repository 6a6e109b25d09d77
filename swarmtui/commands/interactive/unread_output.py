"""Holds a container's output for `attach`, with the same limits as a launcher has for a process's output."""

import math
from collections.abc import AsyncIterable, AsyncIterator
from typing import Any

import trio

from swarmtui.agent.launcher.attach import AHEAD_BYTES_MAX, SLOW_CLIENT_S, UNREAD_BYTES_MAX


class UnreadOutput:
    """Buffers a container's output, because the engine blocks a container until every attached client has read it."""

    def __init__(self) -> None:
        self._send, self._receive = trio.open_memory_channel[bytes](math.inf)
        self._unread_bytes = 0
        self._read_at = trio.current_time()
        self._was_read = trio.Event()
        self._has_missed_output = False

    async def fill(self, output: AsyncIterable[tuple[int, bytes]]) -> None:
        """Receive all output. Wait for a slow reader, but skip what does not fit if it has stopped reading."""
        with self._send:
            async for _, data in output:
                while self._unread_bytes > AHEAD_BYTES_MAX and trio.current_time() < self._read_at + SLOW_CLIENT_S:
                    self._was_read = trio.Event()
                    with trio.move_on_at(self._read_at + SLOW_CLIENT_S):
                        await self._was_read.wait()
                if self._unread_bytes < UNREAD_BYTES_MAX:
                    self._unread_bytes += len(data)
                    await self._send.send(data)
                else:
                    self._has_missed_output = True

    async def frames(self) -> AsyncIterator[dict[str, Any]]:
        """Yield the output as a launcher's frames, until `fill` has ended."""
        async for data in self._receive:
            self._unread_bytes -= len(data)
            self._read_at = trio.current_time()
            self._was_read.set()
            yield {"shown": data.decode("latin-1")}
            if self._has_missed_output:  # reported at once, because the user may detach before the end
                self._has_missed_output = False
                yield {"missed": True}
