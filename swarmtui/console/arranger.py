"""Puts the main screen's panes where an arrangement wants them, and gives the hidden ones a tab."""

from collections.abc import Callable, Iterable

from textual.geometry import Region

from swarmtui.console.arrangement import SHORT_WHAT_HAPPENED_ROWS, PaneNeeds, Regions, arrange
from swarmtui.console.facts import Placement, Tabs
from swarmtui.console.layouts import PANES, RAFT, ScreenLayout
from swarmtui.console.panes.base.framed_pane import FramedPane

Arrangement = Callable[[PaneNeeds], Regions]


class Arranger:
    """Places the panes with `arrange`, unless a lesson brings its own arrangement."""

    def __init__(self, panes: Iterable[FramedPane]) -> None:
        self._panes = {pane.NUMBER: pane for pane in panes}
        self._arrangement: Arrangement = arrange
        self.shows_tabs = True
        self._placed_for: PaneNeeds | None = None

    def use_arrangement(self, arrangement: Arrangement, *, shows_tabs: bool) -> None:
        self._arrangement = arrangement
        self.shows_tabs = shows_tabs
        self._placed_for = None

    def place_panes(self, needs: PaneNeeds) -> None:
        """Show, hide and move the panes, unless the needs are the same as last time."""
        if needs == self._placed_for:
            return
        self._placed_for = needs
        regions = self._arrangement(needs)
        lowest = _lowest_framed_pane(regions)
        for number, pane in self._panes.items():
            placement = Placement(
                region=regions.get(number, Region()),
                screen_height=needs.screen_height,
                is_full=needs.is_full,
                shows_echo=number == lowest,
                hidden_tabs=self._tabs(needs, regions) if number == lowest else (),
            )
            pane.display = number in regions
            pane.place(placement)

    def _tabs(self, needs: PaneNeeds, regions: Regions) -> Tabs:
        if not self.shows_tabs or needs.is_full:
            return ()
        hidden = [number for number in PANES if number not in regions]
        if needs.layout is not ScreenLayout.RAFT and RAFT in hidden:
            hidden.remove(RAFT)
        return tuple((number, self._panes[number].TITLE) for number in hidden)


def _lowest_framed_pane(regions: Regions) -> int | None:
    """Return the pane at the bottom that has a frame, or the widest of several."""
    framed = [number for number, region in regions.items() if region.height >= SHORT_WHAT_HAPPENED_ROWS]
    return max(framed, key=lambda number: (regions[number].bottom, regions[number].width), default=None)
