"""Defines a recorded frame of the console."""

from typing import NamedTuple

Row = tuple[tuple[str, str], ...]  # runs of (text, style); neighbours have different styles


class Frame(NamedTuple):
    time_s: float  # since the scene began
    inputs: tuple[str, ...]  # those since the previous frame
    rows: tuple[Row, ...]


def row_text(row: Row) -> str:
    return "".join(text for text, _ in row)
