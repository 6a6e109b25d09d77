"""Copies the bytes of all connections that no fault affects, in one task.

Waking a task for each message costs more than reading and writing it. So a relay hands a direction over to the
`Copier`, which has one selector for all of them. It takes the direction back as soon as there is more to do than to
read and write: at an end-of-file, an error, a full socket or a fault.
"""

import functools
import os
import selectors
from collections.abc import Callable

import attrs
import trio

CHUNK_BYTES = 64 * 1024
READS_PER_TURN = 32  # once it has made this many, the host's other tasks run


@attrs.define(eq=False)
class Flow:
    """One direction, for as long as the copier has it. `on_reset` is told at once of a stream that was reset."""

    source: trio.SocketStream
    target: trio.SocketStream
    on_reset: Callable[[trio.SocketStream], None]
    unsent: bytes = b""  # what was read, but could not be written
    released: trio.Event = attrs.field(factory=trio.Event)


class Copier:
    """Copies only while `run` is running."""

    @functools.cached_property
    def _selector(self) -> selectors.DefaultSelector:
        return selectors.DefaultSelector()

    async def run(self) -> None:
        try:
            while True:
                await trio.lowlevel.wait_readable(self._selector.fileno())
                self._copy_ready_flows()
        finally:
            for key in list(self._selector.get_map().values()):
                self.release(key.data)
            self._selector.close()
            del self._selector  # `run` is called again after an error

    def _copy_ready_flows(self) -> None:
        reads = 0
        while reads < READS_PER_TURN and (ready := self._selector.select(0)):
            reads += len(ready)
            for key, _ in ready:
                if not _copy_chunk(key.fd, key.data):
                    self.release(key.data)

    async def copy(self, flow: Flow) -> None:
        """Return once the flow is released. The caller must then send `flow.unsent`, and read on by itself."""
        self._selector.register(flow.source.socket, selectors.EVENT_READ, flow)
        try:
            await flow.released.wait()
        finally:
            self.release(flow)

    def release(self, flow: Flow) -> None:
        """Copy no further byte of this flow."""
        if not flow.released.is_set():
            self._selector.unregister(flow.source.socket)
            flow.released.set()


def _copy_chunk(source: int, flow: Flow) -> bool:
    """Return whether the copier can keep the flow. An end-of-file is left to the relay, which reads it again."""
    try:
        data = os.read(source, CHUNK_BYTES)
    except BlockingIOError:
        return True
    except OSError:
        flow.on_reset(flow.source)
        return False
    if not data:
        return False
    sent = 0
    try:
        sent = os.write(flow.target.socket.fileno(), data)
    except ConnectionResetError, TimeoutError:
        flow.on_reset(flow.target)
    except OSError:
        pass  # the relay gets the same error when it sends the data, or waits for the full socket
    flow.unsent = data[sent:]
    return not flow.unsent
