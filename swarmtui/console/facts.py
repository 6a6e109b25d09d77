"""Defines what the main screen tells its widgets besides the view."""

from __future__ import annotations

import enum

import attrs

from swarmtui.console.keys.commands import KeyTarget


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

    bar_mode: BarMode = BarMode.NO_TARGET
    target: KeyTarget | None = None
    has_rows: bool = False  # whether the current pane has rows to select
    is_searching: bool = False
    can_leave_output: bool = False
    suggests_replay: bool = False  # whether to offer the last election's replay to a newcomer
    shows_raft: bool = False
