"""Lets the user split the nodes, services or tasks into two groups, and says what that will do."""

from typing import ClassVar

import attrs
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.widgets import Button, Label

from swarmtui.client.targets import argument_for
from swarmtui.console.keys.commands import Invocation, KeyTarget, describe_partition_side
from swarmtui.console.keys.next_colour import COLOUR_KEY
from swarmtui.console.modals.dialog import Dialog
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.health.managers.connectivity import WriteAvailability
from swarmtui.objects.faults.traffic import End, EndKind

TASK_PARTITION_SENTENCES = [
    "Connections between the sides stop. The tasks keep running.",
    "For one pair, type :cut A B or :link A B delay=100ms.",
]


@attrs.frozen
class Split:
    """The `partition` command, and the leader that is to get a write before it notices the partition, if any."""

    partition: Invocation
    leader_to_write_to: str = ""


class Partition(Dialog[Split | None]):
    """Shows the names in two groups, and space or a click moves one. The result is None on Esc.

    Only if it `predicts` does it say which side can write, and offer a write to a leader that is cut off.
    """

    AUTO_FOCUS: ClassVar[str | None] = ""  # enter always applies, so no button looks selected
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("left,h,up,k", "move(-1)", "previous", show=False, priority=True),
        Binding("right,l,down,j,tab", "move(1)", "next", show=False, priority=True),
        Binding("space,X,x", "switch_side", "switch side", show=False, priority=True),
        Binding("enter,y", "confirm", "cut", show=False, priority=True),
        Binding("w", "confirm_with_write", "cut and write", show=False, priority=True),
        Binding("escape,n,q", "leave", "leave", show=False, priority=True),
    ]

    def __init__(self, snapshot: ClusterSnapshot, chosen: KeyTarget, *, predicts: bool) -> None:
        super().__init__()
        self._predicts = predicts
        self.snapshot = snapshot
        self.kind = chosen.kind
        self.ends = _endpoints(snapshot, chosen.kind)
        self.names = list(self.ends)
        self.left_side = {chosen.name}
        self.cursor = self.names.index(chosen.name) if chosen.name in self.names else 0

    def compose(self) -> ComposeResult:
        with Vertical(id="partition", classes="dialog") as dialog:
            dialog.border_title = "Partition the network"
            yield Label("", id="sides", markup=True)
            yield Label("", id="side-one", markup=False, classes="dialog--line")
            yield Label("", id="side-two", markup=False, classes="dialog--line")
            yield Label("", id="offer", markup=False)
            yield Label("", id="same", markup=False, classes="dialog--quiet")
            yield Label(f"← → {self.kind}   space or click: switch side", markup=False, classes="dialog--quiet")
            with Horizontal(classes="dialog--buttons"):
                yield Button("Cancel (esc)", action="screen.leave", compact=True)
                yield Button("Apply (enter)", action="screen.confirm", compact=True)
                yield Button("Apply and write (w)", id="write", action="screen.confirm_with_write", compact=True)

    def on_mount(self) -> None:
        self.app.clear_notifications()  # a notification would cover part of the dialog
        self.query("#side-one, #side-two").set(display=self._predicts)
        self._update_labels()

    @property
    def invocation(self) -> Invocation | None:
        """The `partition` command, or None while one side is empty."""
        left_side = [name for name in self.names if name in self.left_side]
        if not left_side or len(left_side) == len(self.names):
            return None
        return Invocation(("partition", *(argument_for(self.ends[name]) for name in left_side)))

    @property
    def _cut_off_leader(self) -> str:
        """The leader, if the dialog predicts that only the other side can write afterwards. Otherwise ""."""
        leader = self.snapshot.leadership.name
        if not self._predicts or self.kind != "node" or not leader:
            return ""
        other_side = [name for name in self.names if (name in self.left_side) != (leader in self.left_side)]
        if not other_side or self.snapshot.connectivity.within(other_side).writes is WriteAvailability.STOP:
            return ""
        return leader

    def _update_labels(self) -> None:
        def side_markup(names: list[str]) -> str:
            return "  ".join(map(self._name_markup, names)) or f" no {self.kind} "

        left_side = [name for name in self.names if name in self.left_side]
        right_side = [name for name in self.names if name not in self.left_side]
        self.query_one("#sides", Label).update(f"{side_markup(left_side)}  [b]╳[/b]  {side_markup(right_side)}")
        sentences = TASK_PARTITION_SENTENCES
        if self.kind == "node":
            sides = (left_side, right_side)
            sentences = [describe_partition_side(side, self.snapshot) if side else "" for side in sides]
        self.query_one("#side-one", Label).update(sentences[0])
        self.query_one("#side-two", Label).update(sentences[1])
        leader = self._cut_off_leader
        offer = self.query_one("#offer", Label)
        offer.display = bool(leader)
        self.query_one("#write", Button).display = bool(leader)
        offer.update(f"Press w to also send {leader} a write of {COLOUR_KEY}, which healing overwrites.")
        invocation = self.invocation
        self.query_one("#same", Label).update(
            f"Same as: {invocation.line}" if invocation else f"both sides need a {self.kind}"
        )

    def _name_markup(self, name: str) -> str:
        position = self.names.index(name)
        label = f"[reverse] {name} [/]" if position == self.cursor else f" {name} "
        return f"[@click=screen.pick({position})]{label}[/]"

    def action_pick(self, position: int) -> None:
        self.cursor = position
        self.action_switch_side()

    def action_move(self, step: int) -> None:
        self.cursor = (self.cursor + step) % max(1, len(self.names))
        self._update_labels()

    def action_switch_side(self) -> None:
        self.left_side ^= set(self.names[self.cursor : self.cursor + 1])
        self._update_labels()

    def action_confirm(self) -> None:
        if self.invocation is not None:
            self.dismiss(Split(self.invocation))

    def action_confirm_with_write(self) -> None:
        if self.invocation is None:
            return
        if leader := self._cut_off_leader:
            self.dismiss(Split(self.invocation, leader))

    def action_leave(self) -> None:
        self.dismiss(None)


def _endpoints(snapshot: ClusterSnapshot, kind: str) -> dict[str, End]:
    """Return all nodes, services or current tasks as partition endpoints, by name."""
    if kind == "node":
        return {node.name: End(EndKind.NODE, node.name) for node in snapshot.nodes}
    if kind == "service":
        return {service.name: End(EndKind.SERVICE, service.name) for service in snapshot.services}
    return {task.name: End(EndKind.SERVICE, task.service, task.place.slot) for task in snapshot.tasks if not task.past}
