"""Remembers the order in which the list panes were opened. Where panes share a place, the later one is shown."""

from __future__ import annotations

from msgspec import Struct

from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, ScreenLayout


class OpenOrder(Struct, frozen=True):
    numbers: tuple[int, ...]  # the latest first

    @classmethod
    def initial(cls, layout: ScreenLayout) -> OpenOrder:
        return cls((RAFT, EVENTS) if layout is ScreenLayout.RAFT else (SERVICES, OUTPUT))

    def after_opening(self, number: int) -> OpenOrder:
        others = (other for other in self.numbers if other != number)
        return OpenOrder((number, *others))

    @property
    def latest(self) -> int:
        return self.numbers[0]

    @property
    def lower(self) -> int:
        """Output or Events, which share the place at the bottom."""
        return next(number for number in self.numbers if number in (OUTPUT, EVENTS))
