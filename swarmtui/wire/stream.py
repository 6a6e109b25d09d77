"""A socket stream optimized for many small messages.

`write` hands them to the socket at once, in the step of the writing task: no other has to wake up for it. Only what the socket
does not take waits for `drain`. `receive_some` gives everything that has arrived.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Awaitable, Callable
from typing import Protocol

import trio

RECEIVE_BYTES_MAX = 64 * 1024  # taken from the socket at a time


class Stream(Protocol):
    """What carries a connection's frames: a `SocketStream`, or one of memory in tests."""

    def write(self, data: bytes) -> bool: ...
    async def drain(self) -> None: ...
    async def receive_some(self) -> bytes | bytearray: ...
    async def aclose(self) -> None: ...


class SocketStream:
    """One side of a connection, not encrypted. One task receives and one drains; any may write between two drains."""

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self._socket = sock
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._unsent = b""  # not yet taken by the socket
        self._closed = False

    # ------------------------------------------------------------------------------------------------------- sending

    def write(self, data: bytes) -> bool:
        """Send at once what the socket takes. False if some of it waits: then `drain` comes before the next `write`.
        Raises trio.BrokenResourceError, trio.ClosedResourceError."""
        self._outgoing.write(data)
        return self._send()

    async def drain(self) -> None:
        """Until the socket has taken everything that was written."""
        while self._unsent:
            await self._wait(trio.lowlevel.wait_writable)
            self._send()

    def _send(self) -> bool:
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

    # ----------------------------------------------------------------------------------------------------- receiving

    async def receive_some(self) -> bytes:
        """What has arrived, at least a byte; nothing at the end. Raises trio.BrokenResourceError, ClosedResourceError."""
        if (data := self._unwrapped()) is not None:  # it arrived together with the end of the handshake
            return data
        while True:
            await self._wait(trio.lowlevel.wait_readable)
            if not self._take_in():
                return b""
            if (data := self._unwrapped()) is not None:
                return data

    def _unwrapped(self) -> bytes | None:
        """What was taken in; None if there is nothing yet."""
        return self._incoming.read() or None

    async def _wait(self, until_ready: Callable[[socket.socket], Awaitable[None]]) -> None:
        """Wait until the socket is readable or writable. Raises trio.BrokenResourceError, trio.ClosedResourceError."""
        if self._closed:
            raise trio.ClosedResourceError("this stream was closed")
        try:
            await until_ready(self._socket)
        except OSError as error:  # the system cannot watch another socket
            raise trio.BrokenResourceError(str(error)) from error

    def _take_in(self) -> bool:
        """What the socket has, perhaps nothing after all. False at its end."""
        try:
            data = self._socket.recv(RECEIVE_BYTES_MAX)
        except BlockingIOError:
            return True
        except OSError as error:
            raise trio.BrokenResourceError(str(error)) from error
        self._incoming.write(data)
        return bool(data)

    # -------------------------------------------------------------------------------------------------------- ending

    async def aclose(self) -> None:
        """At once and without a farewell of TLS: a connection says its own, and its frames say where they end."""
        self.close()
        await trio.lowlevel.checkpoint()

    def close(self) -> None:
        if not self._closed:
            self._closed = True
            trio.lowlevel.notify_closing(self._socket)
            self._socket.close()
            self._unsent = b""
            self._outgoing.read()
