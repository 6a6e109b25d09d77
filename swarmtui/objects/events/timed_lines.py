"""Encodes a timestamped object as one JSON line of a journal or recording: `[1766620931.412,"Event",{…}]`."""

from collections.abc import Mapping
from typing import Any

import msgspec

from swarmtui.objects.encoding.codec import MalformedObject, from_plain, plain

TIME_MAX = 1e11  # in epoch seconds; larger values could overflow `datetime`

_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(tuple[float, str, Any]).decode


def encode_line(moment: float, value: object) -> bytes:
    """Encode one line, including its newline. Return b"" if the value cannot be encoded."""
    try:
        return _encode((moment, type(value).__name__, plain(value))) + b"\n"
    except OverflowError, UnicodeError, TypeError:
        return b""


def decode_line(line: bytes, classes: Mapping[str, type]) -> tuple[float, Any] | None:
    """Decode a line into (time, object), or None if its class is unknown. Raises MalformedObject."""
    try:
        moment, name, fields = _decode(line)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise MalformedObject(str(error)) from None
    if not 0 <= moment < TIME_MAX:
        raise MalformedObject(f"invalid timestamp {moment}")
    return (moment, from_plain(fields, classes[name])) if name in classes else None


def line_has_class(line: bytes, cls: type) -> bool:
    """Whether the line holds an object of this class, without decoding it."""
    return line.startswith(f',"{cls.__name__}",'.encode(), line.find(b","))
