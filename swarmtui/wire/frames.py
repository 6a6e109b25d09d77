"""Splits a byte stream into length-prefixed frames.

    length u32 | format u8 | channel u8 | body        (big endian; length counts the bytes that follow it)

The reader buffers at most one incomplete frame, and rejects a bad frame by its six-byte head alone.
"""

import struct

FRAME_FORMAT = 1
FRAME_BYTES_MAX = 8 * 1024 * 1024  # the largest real body is an Append with about 5 MiB of entries

_HEAD = struct.Struct(">IBB")
HEAD_BYTES = _HEAD.size
_HEAD_BYTES_IN_LENGTH = HEAD_BYTES - 4  # the head bytes that `length` includes


class BadFrame(Exception):
    """The bytes are not a frame that this version can read. The connection is closed."""


def encode_frame(channel: int, body: bytes) -> bytes:
    """Build a frame. The caller must check the body against FRAME_BYTES_MAX."""
    return _HEAD.pack(_HEAD_BYTES_IN_LENGTH + len(body), FRAME_FORMAT, channel) + body


def channel_of(frame: bytes) -> int:
    return frame[HEAD_BYTES - 1]


class FrameReader:
    """An incremental frame parser: call `feed(data)`, then `next_frame()` until it returns None.

    After a BadFrame the frame boundaries are lost, so every later call raises the same error.
    """

    def __init__(self, body_bytes_max: int = FRAME_BYTES_MAX) -> None:
        self._body_bytes_max = body_bytes_max
        self._buffer: bytes | bytearray = b""  # a bytearray only while a frame arrives in pieces
        self._position = 0  # the offset of the next frame
        self._error: BadFrame | None = None

    @property
    def waiting_bytes(self) -> int:
        """The number of bytes that were fed but not yet returned in a frame."""
        return len(self._buffer) - self._position

    def feed(self, data: bytes | bytearray) -> None:
        if self._error is not None:
            return
        if self._position == len(self._buffer):
            self._buffer = bytes(data)
        else:
            rest = self._buffer
            if not isinstance(rest, bytearray):
                rest = self._buffer = bytearray(rest)
            del rest[: self._position]
            rest += data
        self._position = 0

    def next_frame(self) -> tuple[int, bytes] | None:
        """Return the next frame's channel number and body, or None if more bytes are needed. Raises BadFrame."""
        if self._error is not None:
            raise self._error
        position = self._position
        available = len(self._buffer) - position
        if available < HEAD_BYTES:
            return None
        length, version, channel = _HEAD.unpack_from(self._buffer, position)
        if version != FRAME_FORMAT:
            raise self._fail(f"frame format {version}, this version reads {FRAME_FORMAT}")
        body_bytes = length - _HEAD_BYTES_IN_LENGTH
        if not 0 <= body_bytes <= self._body_bytes_max:
            raise self._fail(f"frame too large: {body_bytes} bytes, at most {self._body_bytes_max}")
        stop = position + HEAD_BYTES + body_bytes
        if stop > len(self._buffer):
            return None
        self._position = stop
        if isinstance(self._buffer, bytes):
            return channel, self._buffer[position + HEAD_BYTES : stop]
        with memoryview(self._buffer) as joined:  # slicing the bytearray would make an extra copy
            return channel, bytes(joined[position + HEAD_BYTES : stop])

    def _fail(self, reason: str) -> BadFrame:
        self._error = BadFrame(reason)
        self._buffer = b""
        self._position = 0
        return self._error
