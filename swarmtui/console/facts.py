"""Defines what the main screen tells its widgets besides the view, in the order in which a frame finds it out."""

import enum
from collections.abc import Set as AbstractSet

import attrs
from textual.geometry import Region

from swarmtui.console.drawing.ink import Line
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import DEFAULT_HINTS, KeyHints
from swarmtui.console.layouts import TALL

Tabs = tuple[tuple[int, str], ...]  # the number and title of each pane


@attrs.frozen
class ScreenFacts:
    """What the widgets learn first, because their heights and rows depend on it."""

    current_pane: int | None = None  # the number of the pane that keys act on, even while the terminal has lost focus
    selected_service: str = ""
    shows_raft: bool = True  # false for a project on one manager, in the services layout
    header_shows_trouble: bool = False  # whether the header already says why a service fails
    is_list_beside_output: bool = False  # whether the keys that page through the list of services scroll its output
    is_full: bool = False  # whether the current pane fills the screen
    shows_raft_layout: bool = False
    can_show_messages: bool = False  # whether the cluster has Raft steps
    shows_messages: bool = False  # whether the Raft screen is open
    key_hint: KeyHints = DEFAULT_HINTS


@attrs.frozen
class Placement:
    """Where a pane is. The lowest pane with a frame shows the last command, and tabs for the hidden panes."""

    region: Region = Region()  # empty for a hidden pane
    screen_height: int = TALL
    is_full: bool = False  # whether the current pane fills the screen
    shows_echo: bool = False
    hidden_tabs: Tabs = ()


class BarMode(enum.Enum):
    """Which set of keys the key bar offers."""

    TARGET = enum.auto()  # a node, service or task is selected
    ALL_SERVICES = enum.auto()  # the row for all services is selected
    OUTPUT = enum.auto()
    WHAT_HAPPENED = enum.auto()
    NO_TARGET = enum.auto()  # the log, the events, or a pane in which nothing is selected


@attrs.frozen
class SelectionFacts:
    """What is selected. This is known only once the panes have drawn, because a new view can remove the chosen row."""

    # For the key bar.
    bar_mode: BarMode = BarMode.NO_TARGET
    target: KeyTarget | None = None
    has_rows: bool = False  # whether the current pane has rows to select
    is_searching: bool = False
    can_leave_output: bool = False
    suggests_replay: bool = False  # whether to offer the last election's replay to a newcomer

    # For "What happened".
    hint: Line = ()  # what a newcomer could try next
    drawn_tasks: AbstractSet[str] = frozenset()  # the IDs of the tasks that the node strip shows
