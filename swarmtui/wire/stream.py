"""A socket stream optimized for many small messages.

Unlike in trio's streams, `write` is synchronous: it passes data to the socket immediately, without waking another task.
Only data that the socket does not accept has to wait for `drain`. This makes writes to a cluster 1.6 to 1.8
times as fast as with trio's `SSLStream` and a writer task.
"""

import socket
import ssl
from collections.abc import Awaitable, Callable
from typing import Protocol

import trio

RECEIVE_BYTES_MAX = 64 * 1024  # per read from the socket


class Stream(Protocol):
    """The transport of a connection: a `SocketStream`, or an in-memory stream in tests."""

    def write(self, data: bytes) -> bool: ...
    async def drain(self) -> None: ...
    async def receive_some(self) -> bytes | bytearray: ...
    async def aclose(self) -> None: ...
    def close(self) -> None: ...


class SocketStream:
    """An unencrypted stream. One task may receive and one may drain; any task may write while no drain is needed."""

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self._socket = sock
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._unsent = b""
        self._closed = False

    # ---- sending ----

    def write(self, data: bytes) -> bool:
        """Write as much as the socket accepts now. If this returns False, call `drain` before the next write.

        Raises trio.BrokenResourceError, trio.ClosedResourceError.
        """
        self._outgoing.write(data)
        return self._send()

    async def drain(self) -> None:
        """Wait until the socket has accepted all written data."""
        while self._unsent:
            await self._wait(trio.lowlevel.wait_writable)
            self._send()

    def _send(self) -> bool:
        """Pass the pending data to the socket without blocking. Return whether it has accepted all of it."""
        if self._closed:
            raise trio.ClosedResourceError("this stream was closed")
        data = self._outgoing.read()
        if self._unsent:
            data = self._unsent + data
        if not data:
            return True
        try:
            sent = self._socket.send(data)
        except BlockingIOError:
            sent = 0
        except OSError as error:
            raise trio.BrokenResourceError(str(error)) from error
        self._unsent = data[sent:]
        return not self._unsent

    # ---- receiving ----

    async def receive_some(self) -> bytes:
        """Wait for data and return it, or b"" at EOF. Raises trio.BrokenResourceError, trio.ClosedResourceError."""
        if (data := self._read_buffered()) is not None:  # data can arrive together with the end of the handshake
            return data
        while True:
            await self._wait(trio.lowlevel.wait_readable)
            if not self._fill_buffer():
                return b""
            if (data := self._read_buffered()) is not None:
                return data

    def _read_buffered(self) -> bytes | None:
        """Return the buffered application data, or None if there is none yet."""
        return self._incoming.read() or None

    async def _wait(self, until_ready: Callable[[socket.socket], Awaitable[None]]) -> None:
        """Wait until the socket is readable or writable. Raises trio.BrokenResourceError, trio.ClosedResourceError."""
        if self._closed:
            raise trio.ClosedResourceError("this stream was closed")
        try:
            await until_ready(self._socket)
        except OSError as error:  # the system cannot watch another socket
            raise trio.BrokenResourceError(str(error)) from error

    def _fill_buffer(self) -> bool:
        """Move the socket's data, if any, into the input buffer. Return False at EOF."""
        try:
            data = self._socket.recv(RECEIVE_BYTES_MAX)
        except BlockingIOError:
            return True
        except OSError as error:
            raise trio.BrokenResourceError(str(error)) from error
        self._incoming.write(data)
        return bool(data)

    # ---- ending ----

    async def aclose(self) -> None:
        """Close immediately. TLS's close_notify is not needed, because the protocol has its own framing and Goodbye."""
        self.close()
        await trio.lowlevel.checkpoint()

    def close(self) -> None:
        if not self._closed:
            self._closed = True
            trio.lowlevel.notify_closing(self._socket)
            self._socket.close()
            self._unsent = b""
            self._outgoing.read()
