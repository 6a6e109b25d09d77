"""Decodes text files, handling byte order marks, UTF-16 and all line endings.

What the file marks is read as marked, so that it gives what the clean file gives. A byte that is no UTF-8 is kept as it is (as a
lone surrogate, the way Python hands file names around); `foreign_byte` finds it for callers that cannot take it.
"""

from __future__ import annotations

import codecs
import re

_MARKS = (  # the longer before the shorter that it begins with
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_FOREIGN = re.compile("[\ud800-\udfff]")
_PROBE_BYTES = 64  # UTF-16 without a mark shows in its first characters, of which one at least is ASCII


def decode_text(data: bytes) -> str:
    """The text of a file, its lines ended by a line feed. Never fails."""
    encoding = next((name for mark, name in _MARKS if data.startswith(mark)), "") or _without_mark(data)
    text = data.decode(encoding, errors="surrogateescape" if encoding.startswith("utf-8") else "replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _without_mark(data: bytes) -> str:
    probe = data[:_PROBE_BYTES]
    if 0 in probe[1::2] and 0 not in probe[::2]:
        return "utf-16-le"
    if 0 in probe[::2] and 0 not in probe[1::2]:
        return "utf-16-be"
    return "utf-8"


def foreign_byte(text: str) -> str:
    """Where and what the first byte is that was no UTF-8: `line 3 contains invalid UTF-8 (0xe9)`; "" if there is none."""
    found = _FOREIGN.search(text)
    if found is None:
        return ""
    line = text.count("\n", 0, found.start()) + 1
    return f"line {line} contains invalid UTF-8 (0x{ord(found[0]) & 0xFF:02x}); save the file as UTF-8"
