"""Lays out the main screen: status line, nodes, banner, panes and key bar."""

from __future__ import annotations

from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Input

from swarmtui.console.keys.commands import Target
from swarmtui.console.keys.table import MOVE_KEYS
from swarmtui.console.layouts import EVENTS, OUTPUT, PANES, RAFT, SERVICES, TASKS, WIDE, Layout, panes_shown
from swarmtui.console.model.picture import Connection
from swarmtui.console.panes.banner import BannerLine
from swarmtui.console.panes.command_line import CommandLine
from swarmtui.console.panes.event_stream import EventStream
from swarmtui.console.panes.key_bar import KeyBar
from swarmtui.console.panes.list_pane import ListPane
from swarmtui.console.panes.log_grid import LogGrid
from swarmtui.console.panes.node_strip import NodeStrip
from swarmtui.console.panes.output_view import OutputView
from swarmtui.console.panes.service_list import ServiceList
from swarmtui.console.panes.status_line import StatusLine
from swarmtui.console.panes.swarm_nodes import SwarmNodes
from swarmtui.console.panes.swarm_status import SwarmStatus
from swarmtui.console.panes.tab_row import TabRow
from swarmtui.console.panes.task_list import TaskList
from swarmtui.console.panes.time_bar import TimeBar, frame_title
from swarmtui.console.panes.too_small import HEIGHT_MIN, WIDTH_MIN, TooSmall
from swarmtui.console.view import View

SERVICES_SHOWN_MAX = 10  # rows, where other panes stand below
ROWS_BESIDE_NODES_MIN = 14  # with fewer, the nodes fold into a line while keys act in a pane
MOVES = frozenset(("move", "page", "across", "home", "end", "next_pane", "previous_pane"))


class ClusterScreen(Screen[None]):
    """Knows where everything stands; what anything means is said elsewhere."""

    AUTO_FOCUS: ClassVar[str | None] = ""
    BINDINGS: ClassVar[list[BindingType]] = [
        # With priority, as the orders: K behind an arrow key is meant for the row that the arrow leads to.
        *(Binding(key, action, show=False, priority=True) for key, action in MOVE_KEYS),
    ]

    def __init__(self, layout: Layout = Layout.RAFT) -> None:
        super().__init__()
        self.pane_layout = layout
        self.is_swarm = layout is Layout.SWARM
        self.is_full = False  # the active pane has the whole screen
        self.hides_services = False  # in the Raft layout, until one of their panes is chosen
        self.active = RAFT
        self._turned_to = ""  # the service whose tasks were brought into sight
        self._banner_since = 0.0
        self.status = (SwarmStatus if self.is_swarm else StatusLine)(id="status")
        self.nodes: NodeStrip = (SwarmNodes if self.is_swarm else NodeStrip)(id="nodes")
        self.banner = BannerLine(id="banner")
        self.tabs = TabRow(id="tabs")
        self.log_grid = LogGrid(id="raft")
        self.service_list = ServiceList(id="services")
        self.task_list = TaskList(id="tasks")
        self.output_view = OutputView(id="output")
        self.event_stream = EventStream(id="events")
        self.key_bar = KeyBar(id="keys")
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
        self.listened: Target | None = None  # whose output is shown
        self._place: ListPane | NodeStrip = self.nodes
        self._lower = EVENTS  # which of output and events is shown below other panes
        self._view: View | None = None
        self._services_rows = -1
        self._is_stacked = False

    def compose(self) -> ComposeResult:
        yield self.status
        yield self.nodes
        yield self.banner
        yield self.tabs
        with Horizontal(id="panes"):
            with Vertical(id="left"):
                yield self.log_grid
            with Vertical(id="right"):
                yield self.service_list
                yield self.task_list
                yield self.output_view
                yield self.event_stream
        yield self.too_small
        yield self.key_bar
        yield self.time_bar
        yield self.command_line

    # ------------------------------------------------------------------------------------------------------ showing

    def show(self, view: View) -> None:
        """Paint this view: every widget in sight once, and of it only the lines that changed."""
        self._view = view
        self._fit_services()
        self.set_class(view.picture.connection is Connection.STALE, "-stale")
        place = self.place
        for pane in (self.nodes, *self.panes.values()):
            pane.is_place = pane is place
        self.tabs.is_pane_place = place is self.panes[self.active]
        is_cramped = self.app.size.height - len(view.picture.nodes) < ROWS_BESIDE_NODES_MIN and place is not self.nodes
        self.nodes.folded = self.pane_layout is Layout.SERVICES or (is_cramped and not self.is_swarm)
        service, task = self.service_list.chosen(), self.task_list.chosen()
        if task is None or task.past:
            self._turned_to = ""
        self.banner.service = service.name if service is not None else ""
        if self.banner.service != self._turned_to and place is self.service_list and self.task_list.display:
            self._turned_to = self.banner.service
            self.task_list.turn_to(self._turned_to)
        for widget in (self.status, self.nodes, self.banner, *self.panes.values(), self.too_small):
            widget.show(view)
        self._place_answers(view)
        self.key_bar.is_output = place is self.output_view
        self.key_bar.target = self.target  # what is chosen now that the panes have seen what there is
        self.key_bar.is_searching = bool(self.active_pane.search)
        self.key_bar.has_choice = self._has_choice
        self.tabs.details = self.panes[self.active].detail()
        self.tabs.show(view)
        self.key_bar.show(view)
        self._show_time(view)

    def _place_answers(self, view: View) -> None:
        """Answers stand on the banner's rows, and give way to the news of a fault."""
        if (banner := view.picture.banner) is not None and banner.since > self._banner_since:
            self._banner_since = banner.since
            self.app.clear_notifications()
        above = self.status.size.height + (self.nodes.size.height if self.nodes.display else 0)
        for rack in self.children:
            if rack.id == "textual-toastrack":
                rack.styles.offset = (0, above)
                for holder in rack.children:  # Textual leaves an empty row where a toast was cleared
                    if holder.is_mounted and not holder.children:
                        holder.remove()

    def _show_time(self, view: View) -> None:
        self.set_class(view.time is not None, "-held")
        self.set_class(view.time is not None and view.time.is_past, "-past")
        self.time_bar.show(view)
        if (title := frame_title(view)) != self._frame_title:
            self._frame_title, self.border_title = title, Content(title)

    def show_again(self) -> None:
        """Paint the last view once more: something about how it is shown has changed."""
        if self._view is not None:
            self.show(self._view)

    def on_mount(self) -> None:
        self.use_layout(self.pane_layout)

    def use_layout(self, layout: Layout) -> None:
        """Show it as it begins."""
        self.pane_layout, self.is_full = layout, False
        self.active, self._lower = (RAFT, EVENTS) if layout is Layout.RAFT else (SERVICES, OUTPUT)
        self.pick(0 if layout is Layout.RAFT else SERVICES)

    def on_resize(self, event: events.Resize) -> None:
        self.set_class(event.size.width < WIDTH_MIN or event.size.height < HEIGHT_MIN, "-tiny")
        self._arrange()
        self.call_after_refresh(self.show_again)

    def _arrange(self) -> None:
        """Show the panes that belong on a screen of this size."""
        width, height = self.app.size
        if self.active in (OUTPUT, EVENTS):
            self._lower = self.active
        for_raft = self.pane_layout is Layout.RAFT
        shown = (
            (self.active,) if self.is_full else panes_shown(self.pane_layout, width, height, self.active, self._lower)
        )
        log_on_top = for_raft and self.hides_services and len(shown) > 1 and self.active not in (SERVICES, TASKS)
        if log_on_top:
            shown = (RAFT, self._lower)
        self.set_class(log_on_top, "-log-on-top")
        has_tabs = for_raft and width < WIDE and not self.is_full
        hidden = tuple(
            self.panes[number] for number in PANES if number not in shown and not (self.is_swarm and number == RAFT)
        )
        for number, pane in self.panes.items():
            pane.display = number in shown
            pane.titled = not has_tabs
            pane.behind = hidden if number == shown[-1] and not self.is_full else ()
        left, right = self.query_one("#left"), self.query_one("#right")
        left.display, right.display = RAFT in shown, shown != (RAFT,)
        side_by_side = left.display and right.display and not log_on_top
        right.styles.width = width * 12 // 25 if side_by_side else "1fr"
        self.update_classes({"-untabbed": not has_tabs, "-full": self.is_full, "-services": not for_raft})
        self._is_stacked = len(shown) > 1
        self._fit_services()
        self.key_bar.shows_echo = side_by_side or self.is_full or self.pane_layout is Layout.SWARM
        self.tabs.active = self.active

    def _fit_services(self) -> None:
        """Above other panes the list of services is as high as it needs to be."""
        services = len(self._view.picture.services) if self._view is not None else 0
        height = self.app.size.height
        most = height // 4 if self.is_swarm else min(SERVICES_SHOWN_MAX, height // 5)
        rows = min(most, max(1, services)) + 2 if self._is_stacked else 0
        if rows != self._services_rows:
            self._services_rows = rows
            self.service_list.styles.height = rows or "1fr"

    def pick(self, number: int, *, focus: bool = True) -> None:
        """Show this pane and go there; 0 is the node strip."""
        if number:
            self.active = number
        else:
            self.is_full = False
        self._arrange()
        if number and self._view is not None:
            self.panes[number].take(self._view)
        if focus:  # now, not soon: the next key may be an order for what is chosen there
            self.set_focus(self.panes[number] if number else self.nodes)
        self.call_after_refresh(self.show_again)

    @property
    def place(self) -> ListPane | NodeStrip:
        """Where keys act: what has the focus or, while something is typed or the terminal itself has none, had it last."""
        focused = self.focused  # `has_focus` would still be that of a moment ago
        if isinstance(focused, ListPane | NodeStrip):
            self._place = focused
        return self._place if self._place.display else self.nodes

    @property
    def active_pane(self) -> ListPane:
        """The pane where keys act, else the one shown."""
        place = self.place
        return place if isinstance(place, ListPane) else self.panes[self.active]

    @property
    def target(self) -> Target | None:
        """What a change key acts upon: what is chosen in the place where keys act, or whose output is shown there."""
        place = self.place
        if place is self.nodes:
            return Target("node", self.nodes.chosen) if self.nodes.chosen else None
        if place is self.task_list and (task := self.task_list.chosen()) is not None:
            return Target("task", task.name, task.id)
        if place is self.service_list and (service := self.service_list.chosen()) is not None:
            return Target("service", service.name, service.id)
        return self.listened if place is self.output_view else None

    @property
    def why_no_target(self) -> str:
        """Why a key found nothing to act upon, and what to do. It stays in sight for a while, so it tells of the key, not of
        what is chosen: that may be something else by then."""
        if self._has_choice:
            return "key ignored: the selection no longer exists; select with ↑ ↓"
        if isinstance(place := self.place, ListPane) and self._view is not None and place.is_unknown(self._view):
            return "key ignored: this pane is still loading; try again"
        return "select a node (0), service (2) or task (3) first"

    @property
    def _has_choice(self) -> bool:
        """Whether the place where keys act has rows to choose from."""
        place = self.place
        return isinstance(place, NodeStrip) or (place.HAS_CURSOR and place.count > 0)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in MOVES and isinstance(self.focused, Input):
            return False  # something is typed: keys are its own
        return super().check_action(action, parameters)

    def action_move(self, rows: int) -> None:
        self.place.action_move(rows)

    def action_page(self, pages: int) -> None:
        self.place.action_page(pages)

    def action_across(self, steps: int) -> None:
        if self.place is self.nodes and self.nodes.folded:
            self.nodes.action_move(steps)
            return
        self.active_pane.action_across(steps)
        self.show_again()  # how far is told beside the tabs

    def action_home(self) -> None:
        self.place.action_home()

    def action_end(self) -> None:
        self.place.action_end()

    def action_next_pane(self) -> None:
        self.focus_next()

    def action_previous_pane(self) -> None:
        self.focus_previous()

    def on_descendant_focus(self) -> None:
        for number, pane in self.panes.items():
            if pane is self.focused and number != self.active:
                self.active = number
                self.tabs.active = number
        self.call_after_refresh(self.show_again)

    def on_node_strip_chosen(self) -> None:
        self.show_again()

    def on_tab_row_picked(self, message: TabRow.Picked) -> None:
        self.pick(message.number)
