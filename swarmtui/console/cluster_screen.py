"""Defines the main screen: it draws each view, moves the focus, and says what keys act on.

Each piece of state has one owner. Textual has the focus, each pane has its selection, and `Navigation` has the rest of
where the user is. A key's handler changes these at once, so that K acts on the selection that the previous key has
left, even before any repaint. `show` then hands the widgets what they need, as the values in `facts`.

A key moves the focus to a pane only in `focus_pane`, usually by way of `show_pane`. For Tab and for a click, Textual
moves it.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

import attrs
from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container
from textual.content import Content
from textual.geometry import Size
from textual.message import Message
from textual.screen import Screen
from textual.widgets import Input

from swarmtui.console.arrangement import HEADER_AND_KEY_ROWS, NODES, WHAT_HAPPENED, PaneNeeds
from swarmtui.console.arranger import Arranger
from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.facts import BarMode, ScreenFacts, SelectionFacts
from swarmtui.console.hints import Hints
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import MOVE_KEYS
from swarmtui.console.keys.user_keys import CustomKey, key_hints
from swarmtui.console.layouts import OUTPUT, RAFT, SERVICES, TASKS, ScreenLayout
from swarmtui.console.navigation import (
    entered_output,
    focused,
    initial_navigation,
    left_output,
    next_full_screen_of_nodes,
    opened,
    opened_messages,
    switched_layout,
    toggled_full_screen,
)
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.bars.command_line import CommandLine
from swarmtui.console.panes.bars.command_menu import CommandMenu
from swarmtui.console.panes.bars.key_bar import KeyBar
from swarmtui.console.panes.bars.status_line import StatusLine, trouble_badge
from swarmtui.console.panes.bars.time_bar import TimeBar, frame_title
from swarmtui.console.panes.bars.too_small import HEIGHT_MIN, WIDTH_MIN, TooSmall
from swarmtui.console.panes.base.framed_pane import FramedPane
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.base.list_pane import ListPane
from swarmtui.console.panes.event_stream import EventStream
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.panes.nodes.node_cards import has_fresh_election
from swarmtui.console.panes.nodes.node_strip import NodeStrip, full_strip_height, strip_heights
from swarmtui.console.panes.output.output_view import OutputView
from swarmtui.console.panes.raft_log.log_grid import LogGrid
from swarmtui.console.panes.services.program_list import program_list_width
from swarmtui.console.panes.services.service_list import ServiceList
from swarmtui.console.panes.services.task_list import TaskList
from swarmtui.console.panes.teaching.story_pane import StoryPane
from swarmtui.console.panes.write_pane import WritePane
from swarmtui.console.terminal.textual_internals import remove_empty_toasts
from swarmtui.console.view import View

MOVE_ACTIONS = frozenset(("move", "page", "move_sideways", "home", "end", "next_pane", "previous_pane"))
PANES_WIDTH_MIN = WIDTH_MIN - FRAME_CELLS  # a view of the past has a frame around the panes

FocusablePane = ListPane | NodeStrip | WhatHappenedPane


class _Body(Container):
    """The container of the panes. It shrinks when a lesson panel or the `--share` bar is mounted."""

    BLANK = True

    class Resized(Message, namespace="body"):
        pass

    def on_resize(self) -> None:
        self.post_message(self.Resized())


class ClusterScreen(Screen[None]):
    """The header, the panes and the key bar. With `shows_hint`, it suggests keys to a newcomer."""

    AUTO_FOCUS: ClassVar[str | None] = ""
    BINDINGS: ClassVar[list[BindingType]] = [
        # These bindings need priority, so that K typed right after an arrow key acts on the new row.
        *(Binding(key, action, show=False, priority=True) for key, action in MOVE_KEYS)
    ]

    def __init__(
        self, layout: ScreenLayout, custom_keys: Sequence[CustomKey], *, shows_hint: bool, opened_at: float
    ) -> None:
        super().__init__()
        self.is_swarm = layout is ScreenLayout.SWARM
        self._shows_hint = shows_hint
        self._key_hint = key_hints(custom_keys)
        self._hints = Hints()

        # The panes.
        self.nodes = NodeStrip(id="nodes")
        self.log_grid = LogGrid(id="raft")
        self.service_list = ServiceList(id="services")
        self.task_list = TaskList(id="tasks")
        self.output_view = OutputView(id="output")
        self.event_stream = EventStream(id="events")
        self.writes = WritePane(id="writes")
        self.what_happened = WhatHappenedPane(id="what-happened")
        lists = (self.log_grid, self.service_list, self.task_list, self.output_view, self.event_stream)
        self.panes: dict[int, ListPane] = {pane.NUMBER: pane for pane in lists}
        self._focusable: dict[int, FocusablePane] = {NODES: self.nodes, **self.panes, WHAT_HAPPENED: self.what_happened}
        all_panes = (self.nodes, *lists, self.writes, self.what_happened)
        self.arranger = Arranger(all_panes)

        # The widgets around and over them.
        self.status = StatusLine(id="status")
        self.story_pane = StoryPane(id="story")
        self.too_small = TooSmall(id="small")
        self.key_bar = KeyBar(custom_keys, id="keys")
        self.time_bar = TimeBar(id="time")
        self.menu = CommandMenu(id="menu")
        self.command_line = CommandLine(id="command")
        self._body = _Body(*all_panes, self.story_pane, id="panes")

        # What changes.
        self.navigation = initial_navigation(layout)
        self.facts = ScreenFacts()  # as they were last handed out
        self.is_too_small = False
        self._view: View | None = None
        self._hides_services = False
        self._is_repaint_scheduled = False
        self._frame_title = ""
        self._banner_since = opened_at  # an earlier banner must not clear the warnings shown at startup

    def compose(self) -> ComposeResult:
        yield from (self.status, self._body, self.too_small, self.key_bar, self.time_bar, self.menu, self.command_line)

    def set_initial_view(self, view: View) -> None:
        """Set the view for the first layout, so that no empty frame is laid out and painted before it."""
        self._view = view

    def on_mount(self) -> None:
        self.use_layout(self.navigation.layout)
        self.show_again()

    def hide_services(self) -> None:
        """Open on the Raft layout, and hide the Services pane there until the user opens it."""
        self._hides_services = True
        self.navigation = switched_layout(self.navigation, ScreenLayout.RAFT)

    # ------------------------------------------------------------------------------------------------- showing a view

    def show(self, view: View) -> None:
        """Draw one frame. Each step uses the results of those before it, and each widget repaints only what changed."""
        self._view = view
        self.story_pane.display = view.story is not None
        if view.story is not None:
            self._show_story(view)
            return
        self._return_log_to_diagram()
        self._select_new_crash(view)
        self._hand_out_facts(view)
        self._place_panes()
        self._draw_lists(view)
        selection = self._read_selection(view)
        self._draw_rest(view, selection)

    def _show_story(self, view: View) -> None:
        """Leave out the panes, which are covered and must not lose their selection to the past."""
        self._hints.stop_suggesting_replay()
        self.show_only((self.status, self.story_pane, self.too_small, self.menu), view)
        self._draw_time_bar(view)

    def _return_log_to_diagram(self) -> None:
        """Once Tab or a click has led to the nodes, do what their key does."""
        if self.current_pane is self.nodes and self.facts.current_pane != NODES:
            self.log_grid.return_to_diagram()

    def _select_new_crash(self, view: View) -> None:
        if self.service_list.offers_all and view.held_at is None:
            is_reading = not self.output_view.following or isinstance(self.focused, Input)
            self.service_list.select_new_crash(view, may_move=self._is_list_beside_output and not is_reading)

    def _hand_out_facts(self, view: View) -> None:
        """Tell the widgets which pane is current and which service is selected. The task list follows that service."""
        has_several_managers = len(view.snapshot.managers) > 1
        shows_raft = self.navigation.layout is not ScreenLayout.SERVICES or has_several_managers or self.is_swarm
        service = self.service_list.chosen()
        navigation = self.navigation
        has_steps = view.snapshot.capabilities.shows_raft
        wants_messages = navigation.is_full and navigation.shows_messages and self.current_pane is self.nodes
        self.facts = ScreenFacts(
            current_pane=self.current_pane.NUMBER,
            selected_service="" if service is None else service.name,
            shows_raft=shows_raft,
            header_shows_trouble=not shows_raft and trouble_badge(view, self.size.width) is not None,
            is_list_beside_output=self._is_list_beside_output,
            is_full=navigation.is_full,
            shows_raft_layout=navigation.layout is ScreenLayout.RAFT,
            can_show_messages=has_steps,
            shows_messages=has_steps and wants_messages,
            key_hint=self._key_hint,
        )
        for widget in (self.status, *self._focusable.values(), self.key_bar):
            widget.use_facts(self.facts)
        self.task_list.follow_selected_service()

    def _place_panes(self, next_focus: FocusablePane | None = None) -> None:
        """Place the panes. `next_focus` is about to get the focus, which a pane can take only once it is shown."""
        if self._view is None or self._view.story is not None:
            return
        current_pane = self.current_pane if next_focus is None else next_focus
        self.arranger.place_panes(self._pane_needs(self._view, current_pane))

    @property
    def _panes_size(self) -> Size:
        screen = self.app.size
        width, height = self._body.size if self._body.size else (screen.width, screen.height - HEADER_AND_KEY_ROWS)
        return Size(max(width, PANES_WIDTH_MIN), height)  # a narrower window hides the panes, but they are still drawn

    def _pane_needs(self, view: View, current_pane: FocusablePane) -> PaneNeeds:
        snapshot = view.snapshot
        navigation = self.navigation
        screen = self.app.size
        width, height = self._panes_size
        has_notice = navigation.layout is not ScreenLayout.RAFT or snapshot.has_warnings
        node_heights, task_rows = strip_heights(snapshot, width, screen.height)
        return PaneNeeds(
            layout=navigation.layout,
            width=width,
            height=height,
            screen_height=screen.height,
            active=navigation.latest_list,
            lower=navigation.lower_list,
            is_full=navigation.is_full,
            nodes=node_heights,
            task_rows=task_rows,
            full_node_rows=full_strip_height(snapshot, width, screen.height),
            has_connections=snapshot.has_connections,
            shows_nodes=len(snapshot.nodes) > 1 and self.facts.shows_raft,
            is_at_nodes=current_pane is self.nodes,
            is_at_log=current_pane is self.log_grid,
            managers=len(snapshot.managers),
            lists_entries=self.log_grid.shows_list,
            services=None if self._hides_services else len(snapshot.services),
            program_list_width=program_list_width(snapshot, width),
            notice=self.what_happened.notice_height(view, width) if has_notice else 0,
        )

    def _draw_lists(self, view: View) -> None:
        """Draw the nodes and the list panes. Each moves its cursor to where the chosen row is now."""
        for pane in (self.nodes, *self.panes.values()):
            pane.show(view)

    def _read_selection(self, view: View) -> SelectionFacts:
        target = self.target
        return SelectionFacts(
            bar_mode=self._bar_mode(target),
            target=target,
            has_rows=self._has_rows,
            is_searching=self.current_list.search is not None,
            can_leave_output=self.can_leave_output,
            suggests_replay=self._shows_hint and view.held_at is None and has_fresh_election(view.snapshot),
            hint=self._hints.hint(view, target, self._key_hint) if self._shows_hint else (),
            drawn_tasks=self.nodes.drawn_tasks if self.nodes.display else frozenset(),
        )

    def _bar_mode(self, target: KeyTarget | None) -> BarMode:
        if self.facts.current_pane == WHAT_HAPPENED:
            return BarMode.WHAT_HAPPENED
        if self.facts.current_pane == OUTPUT:
            return BarMode.OUTPUT
        if target is not None:
            return BarMode.TARGET
        if self.selected_output == EVERYTHING:
            return BarMode.ALL_SERVICES
        return BarMode.NO_TARGET

    def _draw_rest(self, view: View, selection: SelectionFacts) -> None:
        for widget in (self.status, self.writes, self.too_small, self.menu):
            widget.show(view)
        self.what_happened.show_with_selection(view, selection)
        self.key_bar.show_with_selection(view, selection)
        self._clear_stale_notifications(view)
        self._draw_time_bar(view)

    def _clear_stale_notifications(self, view: View) -> None:
        """Clear the notifications when a new banner appears, so that they do not cover it."""
        banner = view.snapshot.banner
        if banner is not None and banner.since > self._banner_since:
            self._banner_since = banner.since
            self.app.clear_notifications()
        remove_empty_toasts(self)

    def _draw_time_bar(self, view: View) -> None:
        # The Raft screen needs all rows, and its header and its keys say that it is paused.
        time = None if self.facts.shows_messages and view.story is None else view.time
        self.set_class(time is not None, "-held")
        self.set_class(time is not None and time.is_past, "-past")
        self.time_bar.show(view)
        if (title := frame_title(view)) != self._frame_title:
            self._frame_title = title
            self.border_title = Content(title)

    # ------------------------------------------------------------------------------------------------------ repainting

    def show_only(self, panes: Iterable[LineWidget], view: View) -> None:
        """Show a view that differs from the last one only in what these panes draw. They keep the last facts."""
        self._view = view
        for pane in panes:
            pane.show(view)

    def show_again(self) -> None:
        """Show the last view again, after a change to the selection or the layout."""
        if self._view is not None:
            self.show(self._view)

    def _schedule_repaint(self) -> None:
        """Schedule one repaint after the next refresh, however often this is called before then."""
        if not self._is_repaint_scheduled:
            self._is_repaint_scheduled = self.call_after_refresh(self._run_scheduled_repaint)

    def _run_scheduled_repaint(self) -> None:
        self._is_repaint_scheduled = False
        self.show_again()

    def on_resize(self, event: events.Resize) -> None:
        self.is_too_small = event.size.width < WIDTH_MIN or event.size.height < HEIGHT_MIN
        self.set_class(self.is_too_small, "-tiny")
        self._place_panes()
        self._schedule_repaint()

    def on_body_resized(self) -> None:
        self._place_panes()

    def on_node_strip_chosen(self) -> None:
        self.show_again()

    # ------------------------------------------------------------------------------------------------ moving the focus

    def focus_pane(self, pane: FocusablePane) -> None:
        """Give a pane the focus at once, because the next key may act on its selection."""
        self.set_focus(pane)
        # The input line may take the focus before `on_descendant_focus` has seen the pane.
        self.navigation = attrs.evolve(self.navigation, last_pane=pane.NUMBER)

    def action_next_pane(self) -> None:
        self.focus_next()

    def action_previous_pane(self) -> None:
        self.focus_previous()

    def on_descendant_focus(self) -> None:
        """Follow each change of the focus: by `focus_pane`, by Tab or by a click."""
        if isinstance(self.focused, FocusablePane):
            self.navigation = focused(self.navigation, self.focused.NUMBER)
        self._schedule_repaint()

    def show_pane(self, number: int, *, focus: bool = True) -> None:
        """Show a pane and, by default, focus it."""
        if number == WHAT_HAPPENED:
            self._enter_what_happened()
            return
        pane = self._focusable[number]
        selected = self.target
        # Coming back from a task's output keeps the place in the list.
        opens_tasks = number == TASKS and not pane.display and self.current_pane is not self.output_view
        self.navigation = opened(self.navigation, number)
        if number == NODES:
            self.log_grid.return_to_diagram()
        self._place_panes(next_focus=pane if focus else None)
        pane.display = True  # even before the first view, so that it can take the focus
        if isinstance(pane, ListPane) and self._view is not None:
            pane.activate(self._view)
            if opens_tasks:
                self.task_list.open_at(selected, self._view.snapshot)
        if focus:
            self.focus_pane(pane)
        self._schedule_repaint()

    def on_framed_pane_picked(self, message: FramedPane.Picked) -> None:
        self.show_pane(message.number)

    def use_layout(self, layout: ScreenLayout) -> None:
        self.navigation = switched_layout(self.navigation, layout)
        self.service_list.offer_all(layout is ScreenLayout.SERVICES and not self.is_swarm)
        self.show_pane(NODES if layout is ScreenLayout.RAFT else SERVICES)

    def toggle_full_screen(self) -> None:
        self.navigation = toggled_full_screen(self.navigation)
        if self.current_pane is self.nodes:
            self.show_again()
        else:
            self.show_pane(self.navigation.latest_list)

    def next_full_screen(self) -> None:
        """Toggle the full screen. The nodes have two: the Raft screen, and one with all tasks."""
        if self.current_pane is self.nodes and self.facts.can_show_messages:
            self.navigation = next_full_screen_of_nodes(self.navigation)
            self.show_again()
        else:
            self.toggle_full_screen()

    def open_messages(self) -> None:
        self.show_pane(NODES)
        self.navigation = opened_messages(self.navigation)
        self.show_again()

    def _enter_what_happened(self) -> None:
        if self.what_happened.display and self.what_happened.banners:
            self.what_happened.action_home()
            self.focus_pane(self.what_happened)
        else:
            self.app.notify('"What happened" shows no row to select')

    def leave_what_happened(self) -> None:
        self.show_pane(self.navigation.before_what_happened)

    def enter_output(self) -> None:
        self.navigation = entered_output(self.navigation, self.current_pane.NUMBER)
        self.show_pane(OUTPUT)

    @property
    def can_leave_output(self) -> bool:
        return self.current_pane is self.output_view and self.navigation.has_way_back_from_output

    def leave_output(self) -> None:
        """Return to where `enter_output` was called. Unlike `show_pane`, this never selects another row."""
        self.navigation = left_output(self.navigation)
        pane = self._focusable[self.navigation.last_pane]
        self._place_panes(next_focus=pane)
        self.focus_pane(pane)

    @property
    def is_log_replaced(self) -> bool:
        """Whether a pane that the user has opened takes the place of the log."""
        is_other_open = self.navigation.layout is ScreenLayout.RAFT and self.navigation.latest_list != RAFT
        return is_other_open and self.arranger.shows_tabs and not self.log_grid.display

    # ------------------------------------------------------------------------------------------------- what keys act on

    @property
    def current_pane(self) -> FocusablePane:
        """The pane that keys act on: the focused one, or the last focused one while no pane has the focus."""
        pane = self.focused  # ask the screen, because a pane's own `has_focus` is updated later
        if not isinstance(pane, FocusablePane):
            pane = self._focusable[self.navigation.last_pane]
        return pane if pane.display else self.nodes

    @property
    def current_list(self) -> ListPane:
        """The list pane that keys act on. While the nodes have the focus, this is the one that was opened last."""
        current_pane = self.current_pane
        return current_pane if isinstance(current_pane, ListPane) else self.panes[self.navigation.latest_list]

    @property
    def target(self) -> KeyTarget | None:
        """The object that keys such as K act on: the selected row, or the source of the output."""
        return self.current_pane.target

    @property
    def selected_output(self) -> KeyTarget | None:
        """The output that belongs to the selected row, while the keys act on the list of services."""
        return self.service_list.output_source if self.current_pane is self.service_list else None

    @property
    def _is_list_beside_output(self) -> bool:
        is_side_by_side = self.navigation.layout is ScreenLayout.SERVICES and not self.navigation.is_full
        return is_side_by_side and self.current_pane is self.service_list

    @property
    def why_no_target(self) -> str:
        """The message for a key press that found no target.

        It does not mention what is selected now, because that may change while the message is shown.
        """
        if self.selected_output == EVERYTHING:
            return "select one service with ↑ ↓ first"
        if self._has_rows:
            return "key ignored: the selection no longer exists; select with ↑ ↓"
        current_pane = self.current_pane
        if isinstance(current_pane, ListPane) and self._view is not None and current_pane.is_awaiting_data(self._view):
            return "key ignored: this pane is still loading; try again"
        return "select a node (0), service (2) or task (3) first"

    @property
    def _has_rows(self) -> bool:
        current_pane = self.current_pane
        if isinstance(current_pane, ListPane):
            return current_pane.HAS_CURSOR and current_pane.count > 0
        return current_pane is self.nodes

    # -------------------------------------------------------------------------------------------- moving the selection

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in MOVE_ACTIONS and isinstance(self.focused, Input):
            return False  # the input line gets the key instead
        if action in MOVE_ACTIONS and self.story_pane.display:
            return False  # the selection is not visible
        return super().check_action(action, parameters)

    def action_move(self, rows: int) -> None:
        self.current_pane.action_move(rows)

    def action_page(self, pages: int) -> None:
        pane = self.output_view if self._is_list_beside_output else self.current_pane
        # A presenter's remote sends these keys, and one press too many must not change which node K kills.
        if not isinstance(pane, NodeStrip):
            pane.action_page(pages)

    def action_move_sideways(self, steps: int) -> None:
        if self.current_pane is self.nodes:
            self.nodes.action_move_sideways(steps)
            return
        self.current_list.action_move_sideways(steps)
        self.show_again()  # repaint, because the pane's frame shows the scroll offset

    def action_home(self) -> None:
        self.current_pane.action_home()

    def action_end(self) -> None:
        is_scrolled = self._is_list_beside_output and not self.output_view.following
        pane = self.output_view if is_scrolled else self.current_pane
        pane.action_end()
