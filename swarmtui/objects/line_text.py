"""Fits users' keys and values into a line of the displayed log."""

import codecs

LINE_LENGTH_MAX = 200  # characters
TRANSACTIONS_SHOWN = 3
VALUE_LENGTH_MAX = 40  # characters


def describe_value(value: bytes) -> str:
    start = value[: (VALUE_LENGTH_MAX + 1) * 4]  # a character takes up to 4 bytes in UTF-8
    try:
        text, _ = codecs.utf_8_decode(start, "strict", start == value)  # the start may end inside a character
    except UnicodeDecodeError:
        return f"{len(value)} bytes"
    if not text.isprintable():
        return f"{len(value)} bytes"
    if len(text) > VALUE_LENGTH_MAX:
        return f"{text[: VALUE_LENGTH_MAX - 1]}… ({len(value)} bytes)"
    return text or '""'


def printable_line(line: str) -> str:
    """Replace unprintable characters with spaces, and cut the line at LINE_LENGTH_MAX."""
    printable = line[: LINE_LENGTH_MAX + 1]
    if not printable.isprintable():
        printable = "".join(letter if letter.isprintable() else " " for letter in printable)
    return printable if len(printable) <= LINE_LENGTH_MAX else printable[: LINE_LENGTH_MAX - 1] + "…"
