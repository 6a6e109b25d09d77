"""TLS over a socket: client and server handshakes, readable errors and the encrypted stream."""

import socket
import ssl
from collections.abc import Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Any

import trio

from swarmtui.wire.certificates import Identity, NotCertified, parse_identity
from swarmtui.wire.stream import RECEIVE_BYTES_MAX, SocketStream

HandshakeLock = AbstractAsyncContextManager[None]
"""A lock that is held while a handshake computes, but not while it waits for the peer."""
NO_LOCK: HandshakeLock = nullcontext()


class HandshakeFailed(Exception):
    """The TLS handshake failed. `rule` is a short, fixed name for the cause."""

    def __init__(self, rule: str, reason: str) -> None:
        super().__init__(reason)
        self.rule = rule
        self.reason = reason


class TlsStream(SocketStream):
    """A socket stream that is encrypted with TLS."""

    def __init__(
        self, sock: socket.socket, context: ssl.SSLContext, *, server_side: bool, hostname: str | None
    ) -> None:
        super().__init__(sock)
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side, hostname)
        self._is_closed_by_peer = False

    async def handshake(self, lock: HandshakeLock = NO_LOCK) -> None:
        """Perform the handshake. Raises ssl.SSLError, trio.BrokenResourceError."""
        while True:
            try:
                async with lock:
                    self._tls.do_handshake()
                return
            except ssl.SSLWantReadError:
                pass
            finally:  # after a failure, this sends the TLS alert
                if not self._send():
                    await self.drain()
            await self._wait(trio.lowlevel.wait_readable)
            if not self._fill_buffer():
                raise trio.BrokenResourceError("EOF in the handshake")

    def peer_certificate(self) -> Mapping[str, Any] | None:
        return self._tls.getpeercert()

    def write(self, data: bytes) -> bool:
        self._tls.write(data)
        return self._send()

    def _read_buffered(self) -> bytes | None:
        """Decrypt all complete TLS records. Return None if there is none, or b"" if the peer has closed the stream."""
        parts: list[bytes] = []
        try:
            while self._incoming.pending and not self._is_closed_by_peer:
                if part := self._tls.read(RECEIVE_BYTES_MAX):
                    parts.append(part)
                else:
                    self._is_closed_by_peer = True  # TLS reads nothing after a close_notify
        except ssl.SSLWantReadError:
            pass  # the next record is incomplete
        except ssl.SSLZeroReturnError:
            self._is_closed_by_peer = True
        except ssl.SSLError as error:
            raise trio.BrokenResourceError(str(error)) from error
        return b"".join(parts) if parts or self._is_closed_by_peer else None


async def handshake(
    transport: trio.SocketStream, context: ssl.SSLContext, *, dialled: str | None = None, lock: HandshakeLock = NO_LOCK
) -> tuple[TlsStream, Identity]:
    """Take over a socket, perform a mutual TLS handshake, and return the stream and the peer's identity.

    The client passes the node ID that it expects as `dialled`. Has no timeout. Raises HandshakeFailed.
    """
    sock = socket.socket(fileno=transport.socket.detach())
    stream = TlsStream(sock, context, server_side=dialled is None, hostname=dialled)
    try:
        await stream.handshake(lock)
        return stream, parse_identity(stream.peer_certificate())
    except (ssl.SSLError, trio.BrokenResourceError, trio.ClosedResourceError) as error:
        stream.close()
        raise _handshake_error(error, dialled) from None
    except NotCertified as error:
        stream.close()
        raise HandshakeFailed("no-certificate", str(error)) from None
    except BaseException:
        stream.close()
        raise


HUNG_UP = "hung-up"
_RULES = {
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": ("no-certificate", "no certificate was presented"),
    "HTTP_REQUEST": ("not-tls", "the peer sent HTTP, not TLS"),
    "WRONG_VERSION_NUMBER": ("not-tls", "the peer did not use TLS"),
    "UNSUPPORTED_PROTOCOL": ("old-tls", "the peer does not support TLS 1.3"),
    "NO_PROTOCOLS_AVAILABLE": ("old-tls", "the peer does not support TLS 1.3"),
    "TLSV1_ALERT_UNKNOWN_CA": ("wrong-cluster", "the peer does not trust our CA: it belongs to another cluster"),
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": ("no-certificate", "the peer requires a certificate"),
}


def _handshake_error(error: BaseException, dialled: str | None) -> HandshakeFailed:
    if isinstance(error, ssl.SSLCertVerificationError):
        if "Hostname mismatch" in str(error):
            return HandshakeFailed("wrong-node", f"its certificate does not belong to node {dialled}")
        return HandshakeFailed(
            "wrong-cluster", f"its certificate does not belong to this cluster: {error.verify_message}"
        )
    if isinstance(error, ssl.SSLEOFError) or not isinstance(error, ssl.SSLError):
        return HandshakeFailed(HUNG_UP, "the peer disconnected during the TLS handshake")
    reason = error.reason or ""
    rule, text = _RULES.get(reason, ("not-tls", f"TLS handshake failed: {reason.lower().replace('_', ' ') or error}"))
    return HandshakeFailed(rule, text)
