"""Defines an exchange, which is one row of a sequence diagram: some messages of one kind, or what some nodes did."""

import enum
from collections.abc import Iterable
from typing import NamedTuple

import attrs


class Delivery(enum.Enum):
    ARRIVED = enum.auto()
    UNKNOWN = enum.auto()  # the message is not known to have arrived
    LOST = enum.auto()


class Arrow(NamedTuple):
    source: str
    target: str
    delivery: Delivery = Delivery.ARRIVED
    progress: float = 1.0  # below 1 while a live message travels


@attrs.frozen
class Exchange:
    """Messages (`arrows`), an event at some `nodes`, or plain text (neither). `text` is its name."""

    text: str = ""
    detail: str = ""  # secondary text, drawn after the name
    ink: str = ""
    arrows: tuple[Arrow, ...] = ()
    nodes: tuple[str, ...] = ()
    glyph: str = "●"  # marks an event on its lifeline

    @property
    def participants(self) -> set[str]:
        return {*self.nodes, *(name for arrow in self.arrows for name in (arrow.source, arrow.target))}


def messages(text: str, arrows: Iterable[Arrow], ink: str = "", detail: str = "") -> Exchange:
    return Exchange(text, detail, ink, arrows=tuple(arrows))


def event_at(node: str, text: str, ink: str = "", detail: str = "", glyph: str = "●") -> Exchange:
    return Exchange(text, detail, ink, nodes=(node,), glyph=glyph)
