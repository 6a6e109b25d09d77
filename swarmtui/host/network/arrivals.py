"""Tracks the connections that are open for their callers, but that the proxy has not routed yet.

The kernel completes `connect` before the host accepts the connection, and in a burst the host falls behind. If a fault
began or ended at that moment, it would treat the waiting connections as if they had been opened later.

A connection is routed once it has reached a task, is held by a cut, has to wait for a task, or has ended.
"""

from collections.abc import Iterator
from contextlib import contextmanager

import trio

from swarmtui.platforms.accept_queue import accept_queued, count_queued
from swarmtui.util.notifier import Notifier

ROUTING_TIMEOUT_S = 10.0


class Arrivals:
    """The new connections of all listeners."""

    def __init__(self) -> None:
        self._queues: set[AcceptQueue] = set()
        self._unrouted: dict[trio.SocketStream, trio.Event] = {}  # each event is set when its connection is routed

    @contextmanager
    def watch(self, listener: trio.SocketListener) -> Iterator[AcceptQueue]:
        """Yield the listener's queue. Call `mark_routed` for each connection that it returns."""
        queue = AcceptQueue(listener, self)
        self._queues.add(queue)
        try:
            yield queue
        finally:
            self._queues.remove(queue)
            queue.stop_waiters()

    def mark_unrouted(self, client: trio.SocketStream) -> None:
        self._unrouted.setdefault(client, trio.Event())

    def mark_routed(self, client: trio.SocketStream) -> None:
        if (routed := self._unrouted.pop(client, None)) is not None:
            routed.set()

    async def wait_routed(self) -> None:
        """Wait until the connections that are open now are routed, except those that a port has no room for."""
        with trio.move_on_after(ROUTING_TIMEOUT_S):
            arrived_counts = {queue: queue.accepted_count + queue.count_waiting() for queue in self._queues}
            for queue, count in arrived_counts.items():
                await queue.wait_accepted(count)
            for routed in list(self._unrouted.values()):
                await routed.wait()


class AcceptQueue:
    """The connections that wait at one listener."""

    def __init__(self, listener: trio.SocketListener, arrivals: Arrivals) -> None:
        self._socket = listener.socket
        self._arrivals = arrivals
        self.accepted_count = 0  # how many connections `accept` has returned
        self._is_stopped = False
        self._changed = Notifier()

    def count_waiting(self) -> int:
        return count_queued(self._socket.fileno())

    async def accept(self) -> trio.SocketStream:
        """Accept a connection and mark it as unrouted. Raises OSError.

        Trio's own `accept` yields after it has taken a connection, which `wait_routed` would miss at that moment.
        """
        self._is_stopped = False
        while True:
            self._wake()
            await trio.lowlevel.wait_readable(self._socket)
            try:
                accepted = accept_queued(self._socket.fileno())
            except BlockingIOError, ConnectionAbortedError:  # the caller has reset it
                continue
            except OSError:
                self.stop_waiters()
                raise
            client = trio.SocketStream(trio.socket.from_stdlib_socket(accepted))
            self._arrivals.mark_unrouted(client)
            self.accepted_count += 1
            return client

    def stop_waiters(self) -> None:
        """Make `wait_accepted` return at once until the next `accept`, because that may not come for a long time."""
        self._is_stopped = True
        self._wake()

    async def wait_accepted(self, count: int) -> None:
        """Wait until `count` connections have been accepted in total, none is waiting, or `stop_waiters` is called."""
        while self.accepted_count < count and not self._is_stopped and self.count_waiting():
            await self._changed.wait()

    def _wake(self) -> None:
        self._changed.notify()
