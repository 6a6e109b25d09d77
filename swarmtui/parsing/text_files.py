"""Decodes text files, handling byte order marks, UTF-16 and all line endings.

Invalid UTF-8 bytes are kept as lone surrogates (`surrogateescape`). Callers that reject them use
`invalid_utf8_message`.
"""

from __future__ import annotations

import codecs
import re

_BYTE_ORDER_MARKS = (  # UTF-32 comes first, because its little-endian mark starts like UTF-16's
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_SURROGATE = re.compile("[\ud800-\udfff]")
_PROBE_BYTES = 64  # how many leading bytes are checked for the NULs that reveal UTF-16 without a byte order mark


def decode_text(data: bytes) -> str:
    """Decode a file and normalize its line endings to line feeds. Never raises."""
    encoding = next((name for mark, name in _BYTE_ORDER_MARKS if data.startswith(mark)), "") or _guess_encoding(data)
    text = data.decode(encoding, errors="surrogateescape" if encoding.startswith("utf-8") else "replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _guess_encoding(data: bytes) -> str:
    """Guess the encoding of a file without a byte order mark. In UTF-16, every other byte of ASCII text is NUL."""
    probe = data[:_PROBE_BYTES]
    if 0 in probe[1::2] and 0 not in probe[::2]:
        return "utf-16-le"
    if 0 in probe[::2] and 0 not in probe[1::2]:
        return "utf-16-be"
    return "utf-8"


def invalid_utf8_message(text: str) -> str:
    """Return an error message for the first invalid UTF-8 byte, or "" if there is none."""
    match = _SURROGATE.search(text)
    if match is None:
        return ""
    line = text.count("\n", 0, match.start()) + 1
    return f"line {line} contains invalid UTF-8 (0x{ord(match[0]) & 0xFF:02x}); save the file as UTF-8"
