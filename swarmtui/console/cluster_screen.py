"""Defines the main screen, with the header, the panes and the key bar, and tracks the focus and the selection."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import ClassVar, NamedTuple

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container
from textual.content import Content
from textual.geometry import Region
from textual.message import Message
from textual.screen import Screen
from textual.widgets import Input

from swarmtui.console.arrangement import NODES, WHAT_HAPPENED, WRITES, PaneNeeds, Regions, arrange
from swarmtui.console.drawing.ink import Span
from swarmtui.console.facts import BarMode, SelectionFacts
from swarmtui.console.hints import Hints
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import DEFAULT_HINTS, MOVE_KEYS
from swarmtui.console.keys.user_keys import CustomKey
from swarmtui.console.layouts import EVENTS, OUTPUT, RAFT, SERVICES, TASKS, ScreenLayout
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.open_order import OpenOrder
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.panes.command_line import CommandLine
from swarmtui.console.panes.command_menu import CommandMenu
from swarmtui.console.panes.event_stream import EventStream
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.panes.key_bar import KeyBar
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.log_grid import LogGrid
from swarmtui.console.panes.node_cards import has_fresh_election
from swarmtui.console.panes.node_strip import NodeStrip
from swarmtui.console.panes.output_view import OutputView
from swarmtui.console.panes.program_list import program_list_width
from swarmtui.console.panes.service_list import ServiceList
from swarmtui.console.panes.status_line import StatusLine, trouble_badge
from swarmtui.console.panes.story_pane import StoryPane
from swarmtui.console.panes.task_list import TaskList
from swarmtui.console.panes.time_bar import TimeBar, frame_title
from swarmtui.console.panes.too_small import HEIGHT_MIN, WIDTH_MIN, TooSmall
from swarmtui.console.panes.what_happened import NOTICE_ROWS_MAX, WhatHappenedPane
from swarmtui.console.panes.write_pane import WritePane
from swarmtui.console.terminal.textual_internals import remove_empty_toasts
from swarmtui.console.view import View

MOVE_ACTIONS = frozenset(("move", "page", "move_sideways", "home", "end", "next_pane", "previous_pane"))

FocusablePane = ListPane | NodeStrip | WhatHappenedPane


class _Place(NamedTuple):
    """The current pane and the panes around it, at one moment."""

    pane: FocusablePane
    open_order: OpenOrder
    is_full: bool


class _Body(Container):
    """The container of the panes. It shrinks when a lesson panel or the `--share` bar is mounted."""

    BLANK = True

    class Resized(Message, namespace="body"):
        pass

    def on_resize(self) -> None:
        self.post_message(self.Resized())


class ClusterScreen(Screen[None]):
    """Lays out the widgets and passes each view on to them."""

    AUTO_FOCUS: ClassVar[str | None] = ""
    BINDINGS: ClassVar[list[BindingType]] = [
        # These bindings need priority, so that K typed right after an arrow key acts on the new row.
        *(Binding(key, action, show=False, priority=True) for key, action in MOVE_KEYS)
    ]

    def __init__(self, layout: ScreenLayout, custom_keys: Sequence[CustomKey], *, opened_at: float) -> None:
        super().__init__()
        self.pane_layout = layout
        self.is_swarm = layout is ScreenLayout.SWARM
        self.is_full = False  # whether the current pane fills the screen
        self._hides_services = False
        self._place_panes: Callable[[PaneNeeds], Regions] = arrange
        self._shows_tabs = True
        self._scrolled_to_service = ""  # the service that the task list was last scrolled to
        self._banner_since = opened_at  # an earlier banner must not clear the warnings shown at startup
        self.is_too_small = False
        self.shows_hint = False  # whether to suggest keys to a newcomer
        self.key_hint = DEFAULT_HINTS
        self._hints = Hints()
        self.status = StatusLine(id="status")
        self.nodes = NodeStrip(id="nodes")
        self.what_happened = WhatHappenedPane(id="what-happened")
        self.writes = WritePane(id="writes")
        self.menu = CommandMenu(id="menu")
        self.log_grid = LogGrid(id="raft")
        self.service_list = ServiceList(id="services")
        self.task_list = TaskList(id="tasks")
        self.output_view = OutputView(id="output")
        self.event_stream = EventStream(id="events")
        self.key_bar = KeyBar(custom_keys, id="keys")
        self.time_bar = TimeBar(id="time")
        self._frame_title = ""
        self.command_line = CommandLine(id="command")
        self.too_small = TooSmall(id="small")
        self.panes: dict[int, ListPane] = {
            RAFT: self.log_grid,
            SERVICES: self.service_list,
            TASKS: self.task_list,
            OUTPUT: self.output_view,
            EVENTS: self.event_stream,
        }
        self.output_target: KeyTarget | None = None  # the target whose output is shown
        self._last_focused: FocusablePane = self.nodes
        self._before_what_happened = NODES  # the pane to which Esc leads from there
        self._open_order = OpenOrder.initial(layout)
        self._before_output: _Place | None = None  # where Esc leads from the output
        self._view: View | None = None
        self._is_repaint_scheduled = False
        self._arranged_for: PaneNeeds | None = None  # the input of the current placement
        self._all_panes: dict[int, FramedPane] = {
            NODES: self.nodes,
            **self.panes,
            WRITES: self.writes,
            WHAT_HAPPENED: self.what_happened,
        }
        self.story_pane = StoryPane(id="story")
        self._body = _Body(*self._all_panes.values(), self.story_pane, id="panes")

    def compose(self) -> ComposeResult:
        yield from (self.status, self._body, self.too_small, self.key_bar, self.time_bar, self.menu, self.command_line)

    # ------------------------------------------------------------------------------------------------------ showing

    def show(self, view: View) -> None:
        """Pass the view to every widget. Each one repaints only its changed lines."""
        self._view = view
        self.story_pane.display = view.story is not None
        if view.story is not None:  # the other panes are covered, and must not lose a selection to the past
            self._hints.stop_suggesting_replay()
            self.show_only((self.status, self.story_pane, self.too_small, self.menu), view)
            self._update_time_bar(view)
            return
        snapshot = view.snapshot
        self.set_class(snapshot.connection is ConnectionState.STALE, "-stale")
        current_pane = self.current_pane
        if current_pane is self.nodes and not self.nodes.is_current_pane:  # by Tab or a click
            self._show_log_boxes()
        for pane in (self.nodes, self.what_happened, *self.panes.values()):
            pane.is_current_pane = pane is current_pane
        self.status.shows_raft = (
            self.pane_layout is not ScreenLayout.SERVICES or len(snapshot.managers) > 1 or self.is_swarm
        )
        self.what_happened.shows_trouble = self.status.shows_raft or not trouble_badge(view, self.size.width)
        if self.service_list.offers_all and view.held_at is None:
            is_reading = not self.output_view.following or isinstance(self.focused, Input)
            self.service_list.select_new_crash(view, may_move=self._is_list_beside_output and not is_reading)
        self.output_view.key_hints = self._output_key_hints() if self._is_list_beside_output else []
        self._follow_selected_service(current_pane)
        self._arrange_panes()
        for widget in (self.status, self.nodes, *self.panes.values(), self.writes, self.too_small, self.menu):
            widget.show(view)
        self.what_happened.hint = self._hints.hint(view, self.target, self.key_hint) if self.shows_hint else ()
        self.what_happened.drawn_tasks = self.nodes.drawn_tasks if self.nodes.display else set()
        self.what_happened.show(view)
        self._clear_stale_notifications(view)
        self.key_bar.show_with_selection(view, self._read_selection(view, current_pane))
        self._update_time_bar(view)

    def show_only(self, panes: Iterable[LineWidget], view: View) -> None:
        """Show a view that differs from the last one only in what these panes draw."""
        self._view = view
        for pane in panes:
            pane.show(view)

    def _follow_selected_service(self, current_pane: FocusablePane) -> None:
        """Tell "What happened" which service is selected, and scroll the task list to a newly selected one."""
        service = self.service_list.chosen()
        task = self.task_list.chosen()
        if task is None or task.past:
            self._scrolled_to_service = ""
        self.what_happened.service = service.name if service is not None else ""
        is_new_service = self.what_happened.service != self._scrolled_to_service
        if is_new_service and current_pane is self.service_list and self.task_list.display:
            self._scrolled_to_service = self.what_happened.service
            self.task_list.scroll_to_service(self._scrolled_to_service)

    def _read_selection(self, view: View, current_pane: FocusablePane) -> SelectionFacts:
        target = self.target
        return SelectionFacts(
            bar_mode=self._bar_mode(current_pane, target),
            target=target,
            has_rows=self._has_rows,
            is_searching=self.current_list.search is not None,
            can_leave_output=self.can_leave_output,
            suggests_replay=self.shows_hint and view.held_at is None and has_fresh_election(view.snapshot),
            shows_raft=self.status.shows_raft,
        )

    def _bar_mode(self, current_pane: FocusablePane, target: KeyTarget | None) -> BarMode:
        if current_pane is self.what_happened:
            return BarMode.WHAT_HAPPENED
        if current_pane is self.output_view:
            return BarMode.OUTPUT
        if target is not None:
            return BarMode.TARGET
        if self.selected_output == EVERYTHING:
            return BarMode.ALL_SERVICES
        return BarMode.NO_TARGET

    def _output_key_hints(self) -> list[Span]:
        keys = (("pgup", "scroll"), (self.key_hint.shown["output.clear"], "clear"))
        spans = []
        for key, label in keys:
            if key:
                spans += [(f" {key}", "key"), (f" {label} ", "quiet")]
        return spans

    def _clear_stale_notifications(self, view: View) -> None:
        """Clear the notifications when a new banner appears, so that they do not cover it."""
        banner = view.snapshot.banner
        if banner is not None and banner.since > self._banner_since:
            self._banner_since = banner.since
            self.app.clear_notifications()
        remove_empty_toasts(self)

    def _update_time_bar(self, view: View) -> None:
        self.set_class(view.time is not None, "-held")
        self.set_class(view.time is not None and view.time.is_past, "-past")
        self.time_bar.show(view)
        if (title := frame_title(view)) != self._frame_title:
            self._frame_title = title
            self.border_title = Content(title)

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

    def set_initial_view(self, view: View) -> None:
        """Set the view for the first layout, so that no empty frame is laid out and painted before it."""
        self._view = view

    def on_mount(self) -> None:
        self.use_layout(self.pane_layout)
        self.show_again()

    def use_layout(self, layout: ScreenLayout) -> None:
        self.pane_layout = layout
        self.is_full = False
        self.service_list.offer_all(layout is ScreenLayout.SERVICES and not self.is_swarm)
        self._open_order = OpenOrder.initial(layout)
        self.show_pane(NODES if layout is ScreenLayout.RAFT else SERVICES)

    def hide_services(self) -> None:
        """Open on the Raft layout, and hide the Services pane there until the user opens it."""
        self._hides_services = True
        self.pane_layout = ScreenLayout.RAFT

    async def add_pane(self, number: int, pane: FramedPane) -> None:
        """Add a pane that an arrangement can place. The caller shows the views in it."""
        pane.display = False
        await self._body.mount(pane)
        self._all_panes[number] = pane

    def use_arrangement(self, place_panes: Callable[[PaneNeeds], Regions], *, shows_tabs: bool) -> None:
        """Place the panes with `place_panes` instead of `arrange`. With `shows_tabs`, hidden panes get tabs."""
        self._place_panes = place_panes
        self._shows_tabs = shows_tabs
        self._arranged_for = None

    def on_resize(self, event: events.Resize) -> None:
        self.is_too_small = event.size.width < WIDTH_MIN or event.size.height < HEIGHT_MIN
        self.set_class(self.is_too_small, "-tiny")
        self._arrange_panes()
        self._schedule_repaint()

    def _arrange_panes(self, next_focus: FramedPane | None = None) -> None:
        """Place the panes again, if anything that their placement depends on has changed.

        `next_focus` is a pane that is about to get the focus, which it can take only once it is shown.
        """
        if self._view is None or self._view.story is not None:
            return
        current_pane = self.current_pane if next_focus is None else next_focus
        needs = self._layout_needs(self._view, is_at_nodes=current_pane is self.nodes)
        if needs == self._arranged_for:
            return
        regions = self._place_panes(needs)
        self._arranged_for = needs
        tabs = self._tabs_for_hidden_panes(regions)
        # The lowest pane that has a frame shows the tabs and the last command in its bottom edge.
        framed = [number for number, region in regions.items() if region.height > NOTICE_ROWS_MAX + 1]
        bottom_pane = max(framed, key=lambda number: (regions[number].bottom, regions[number].width), default=None)
        for number, pane in self._all_panes.items():
            pane.display = number in regions
            pane.hidden_tabs = tabs if number == bottom_pane else ()
            pane.shows_echo = number == bottom_pane
            pane.place(regions.get(number, Region()))

    def _tabs_for_hidden_panes(self, regions: Regions) -> tuple[tuple[int, str], ...]:
        if not self._shows_tabs or self.is_full:
            return ()
        hidden = [number for number in self.panes if number not in regions]
        if self.pane_layout is not ScreenLayout.RAFT and RAFT in hidden:
            hidden.remove(RAFT)
        return tuple((number, self.panes[number].TITLE) for number in hidden)

    def _layout_needs(self, view: View, *, is_at_nodes: bool) -> PaneNeeds:
        snapshot = view.snapshot
        screen = self.app.size
        width, height = self._body.size if self._body.size else (screen.width, screen.height - 2)
        has_notice = self.pane_layout is not ScreenLayout.RAFT or snapshot.has_warnings
        self.nodes.screen_height = screen.height
        self.nodes.is_full = self.is_full
        node_heights, task_rows = self.nodes.heights(snapshot, width)
        return PaneNeeds(
            layout=self.pane_layout,
            width=width,
            height=height,
            active=self._open_order.latest,
            lower=self._open_order.lower,
            is_full=self.is_full,
            nodes=node_heights,
            task_rows=task_rows,
            has_connections=snapshot.has_connections,
            shows_nodes=len(snapshot.nodes) > 1 and self.status.shows_raft,
            is_at_nodes=is_at_nodes,
            managers=len(snapshot.managers),
            lists_entries=self.log_grid.shows_list,
            services=None if self._hides_services else len(snapshot.services),
            program_list_width=program_list_width(snapshot, width),
            notice=self.what_happened.notice_height(view, width) if has_notice else 0,
        )

    def show_pane(self, number: int, *, focus: bool = True) -> None:
        """Show a pane and, by default, focus it. Pane 0 is the node strip."""
        if number == WHAT_HAPPENED:
            self._enter_what_happened()
            return
        # Coming back from a task's output keeps the place in the list.
        opens_tasks = number == TASKS and not self.task_list.display and self.current_pane is not self.output_view
        selected = self.target
        if number:
            self._open_order = self._open_order.after_opening(number)
        else:
            self.is_full = False
            self._show_log_boxes()
        pane = self._all_panes[number]
        self._arrange_panes(next_focus=pane if focus else None)
        pane.display = True  # even before the first view, so that it can take the focus
        if number and self._view is not None:
            self.panes[number].activate(self._view)
            if opens_tasks:
                self.task_list.open_at(selected, self._view.snapshot)
        if focus:  # focus immediately, because the next key may act on this pane's selection
            self.set_focus(pane)
        self._schedule_repaint()

    def _enter_what_happened(self) -> None:
        if self.what_happened.display and self.what_happened.banners:
            self.what_happened.action_home()
            self.set_focus(self.what_happened)
        else:
            self.app.notify('"What happened" shows no row to select')

    def leave_what_happened(self) -> None:
        self.show_pane(self._before_what_happened)

    def enter_output(self) -> None:
        """Show and focus the output, and remember the way back."""
        if self.current_pane is not self.output_view:
            self._before_output = _Place(self.current_pane, self._open_order, self.is_full)
        self.show_pane(OUTPUT)

    @property
    def can_leave_output(self) -> bool:
        """Whether there is a way back from the output. A full screen that was turned on there must end first."""
        if self._before_output is None or self.current_pane is not self.output_view:
            return False
        return self._before_output.is_full or not self.is_full

    def leave_output(self) -> None:
        """Return to where `enter_output` was called. Unlike `show_pane`, this never selects another row."""
        place = self._before_output
        assert place is not None
        self._open_order = place.open_order
        self.is_full = place.is_full
        self._arrange_panes(next_focus=place.pane)
        self.set_focus(place.pane)

    def _show_log_boxes(self) -> None:
        """Return to the newest entries, because a log that was scrolled stays a list."""
        if not self.log_grid.following:
            self.log_grid.follow(True)

    def toggle_full_screen(self) -> None:
        self.is_full = not self.is_full
        if self.current_pane is self.nodes:
            self.show_again()
        else:
            self.show_pane(self._open_order.latest)

    @property
    def is_log_replaced(self) -> bool:
        """Whether a pane that the user has opened takes the place of the log."""
        is_other_open = self.pane_layout is ScreenLayout.RAFT and self._shows_tabs and self._open_order.latest != RAFT
        return is_other_open and not self.log_grid.display

    @property
    def current_pane(self) -> FocusablePane:
        """The pane that keys act on: the focused one, or the last focused one while no pane has the focus."""
        focused = self.focused  # ask the screen, because a pane's own `has_focus` is updated later
        if isinstance(focused, FocusablePane):
            self._last_focused = focused
        return self._last_focused if self._last_focused.display else self.nodes

    @property
    def current_list(self) -> ListPane:
        """The list pane that keys act on. While the nodes have the focus, this is the one that was opened last."""
        current_pane = self.current_pane
        return current_pane if isinstance(current_pane, ListPane) else self.panes[self._open_order.latest]

    @property
    def target(self) -> KeyTarget | None:
        """The object that keys such as K act on: the selected row, or the source of the output."""
        current_pane = self.current_pane
        if current_pane is self.nodes:
            return self.nodes.target
        if current_pane is self.task_list:
            task = self.task_list.chosen()
            return None if task is None else KeyTarget("task", task.name, task.id)
        if current_pane is self.service_list:
            service = self.service_list.chosen()
            return None if service is None else KeyTarget("service", service.name, service.id)
        return self.output_target if current_pane is self.output_view else None

    @property
    def selected_output(self) -> KeyTarget | None:
        """The output that belongs to the selected row, while the keys act on the list of services."""
        return self.service_list.output_source if self.current_pane is self.service_list else None

    @property
    def _is_list_beside_output(self) -> bool:
        return self.pane_layout is ScreenLayout.SERVICES and self.current_pane is self.service_list and not self.is_full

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

    def action_next_pane(self) -> None:
        self.focus_next()

    def action_previous_pane(self) -> None:
        self.focus_previous()

    def on_descendant_focus(self) -> None:
        if self.current_pane is not self.output_view:
            self._before_output = None
        if isinstance(self.focused, ListPane):
            self._open_order = self._open_order.after_opening(self.focused.NUMBER)
            self._before_what_happened = self.focused.NUMBER
        elif self.focused is self.nodes:
            self._before_what_happened = NODES
        self._schedule_repaint()

    def on_body_resized(self) -> None:
        self._arrange_panes()

    def on_node_strip_chosen(self) -> None:
        self.show_again()

    def on_framed_pane_picked(self, message: FramedPane.Picked) -> None:
        self.show_pane(message.number)
