"""Says where the user is on the main screen, and where Esc leads. Each move is a pure function.

Panes are given by their numbers. `ClusterScreen` keeps the latest value, and places the panes according to it.
"""

import attrs

from swarmtui.console.arrangement import NODES, WHAT_HAPPENED
from swarmtui.console.layouts import EVENTS, OUTPUT, PANES, RAFT, SERVICES, ScreenLayout


@attrs.frozen
class Navigation:
    layout: ScreenLayout
    open_order: tuple[int, ...]  # the list panes, the latest first; of two that share a place, the later one is shown
    is_full: bool = False  # whether the current pane fills the screen
    shows_messages: bool = True  # whether the nodes fill it with the Raft screen, or with all tasks
    last_pane: int = NODES  # the pane that had the focus last; keys act on it while the input line has the focus
    before_what_happened: int = NODES  # where Esc leads from "What happened"
    before_output: Navigation | None = None  # where Esc leads from the output

    @property
    def latest_list(self) -> int:
        return self.open_order[0]

    @property
    def lower_list(self) -> int:
        """Output or Events, which share the place at the bottom."""
        return next(pane for pane in self.open_order if pane in (OUTPUT, EVENTS))

    @property
    def has_way_back_from_output(self) -> bool:
        """Whether Esc leaves the output. A full screen that was turned on there must end first."""
        if self.before_output is None:
            return False
        return self.before_output.is_full or not self.is_full


def initial_navigation(layout: ScreenLayout) -> Navigation:
    open_order = (RAFT, EVENTS) if layout is ScreenLayout.RAFT else (SERVICES, OUTPUT)
    return Navigation(layout, open_order)


def switched_layout(navigation: Navigation, layout: ScreenLayout) -> Navigation:
    """Show the panes that the layout begins with."""
    return attrs.evolve(navigation, layout=layout, open_order=initial_navigation(layout).open_order, is_full=False)


def toggled_full_screen(navigation: Navigation) -> Navigation:
    return attrs.evolve(navigation, is_full=not navigation.is_full, shows_messages=True)


def next_full_screen_of_nodes(navigation: Navigation) -> Navigation:
    """Go from the usual screen to the messages, then to the cards with all tasks, and then back."""
    if navigation.is_full and navigation.shows_messages:
        return attrs.evolve(navigation, shows_messages=False)
    return toggled_full_screen(navigation)


def opened_messages(navigation: Navigation) -> Navigation:
    return attrs.evolve(navigation, is_full=True, shows_messages=True)


def opened(navigation: Navigation, pane: int) -> Navigation:
    """Bring a list pane to the front. Opening the nodes ends the full screen instead."""
    if pane == NODES:
        return attrs.evolve(navigation, is_full=False)
    others = (other for other in navigation.open_order if other != pane)
    return attrs.evolve(navigation, open_order=(pane, *others))


def focused(navigation: Navigation, pane: int) -> Navigation:
    """Note that a pane has got the focus, whether by its key, by Tab or by a click."""
    if pane in PANES:
        navigation = opened(navigation, pane)
    if pane != WHAT_HAPPENED:
        navigation = attrs.evolve(navigation, before_what_happened=pane)
    if pane != OUTPUT:
        navigation = attrs.evolve(navigation, before_output=None)
    return attrs.evolve(navigation, last_pane=pane)


def entered_output(navigation: Navigation, from_pane: int) -> Navigation:
    """Remember the way back from the output."""
    if from_pane == OUTPUT:
        return navigation
    return attrs.evolve(navigation, before_output=attrs.evolve(navigation, last_pane=from_pane))


def left_output(navigation: Navigation) -> Navigation:
    """Show the panes as they were before `entered_output`. The result's `last_pane` is to get the focus."""
    before = navigation.before_output
    assert before is not None
    return attrs.evolve(navigation, open_order=before.open_order, is_full=before.is_full, last_pane=before.last_pane)
