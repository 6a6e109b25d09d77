"""Keeps the node or task that is selected in the node strip, and scrolls a strip that has no room for all nodes."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.panes.nodes.broken_nodes import changed_nodes, is_broken

NO_NODE = ""  # takes the place of a node's name for the tasks that wait for a node


class Item(NamedTuple):
    """What can be selected: a node, or with a `task_id` one of its tasks."""

    node: str
    task_id: str = ""


NOTHING = Item(NO_NODE)


class Cursor(NamedTuple):
    """How a frame shows the selection. Each field is "" if it does not apply."""

    highlighted_node: str
    highlighted_task: str
    node_to_keep_visible: str


class NodeSelection:
    """The selected item. Until the user chooses one, it is the first leader, or the first node before there is one."""

    def __init__(self) -> None:
        self.item = NOTHING
        self._awaits_leader = True

    def update(self, snapshot: ClusterSnapshot) -> None:
        leader = snapshot.leadership.name
        if self._awaits_leader and leader:
            self.item = Item(leader)
            self._awaits_leader = False
        elif self._awaits_leader and self.item == NOTHING and snapshot.nodes:
            self.item = Item(snapshot.nodes[0].name)
        elif snapshot.node(self.item.node) is None:
            # The node is gone. Select no other, or a key such as K could act on it.
            self.item = Item(NO_NODE, self.item.task_id)

    def choose(self, item: Item) -> None:
        """Select what the user has chosen."""
        self.item = item
        self._awaits_leader = False


def item_after(items: Sequence[Item], selected: Item, steps: int, *, has_tasks: bool) -> Item:
    """Return the item that is `steps` away from the selected one. `has_tasks` says whether `items` include tasks."""
    task_ids = [item.task_id for item in items]
    if selected.task_id and selected.task_id in task_ids:
        position = task_ids.index(selected.task_id) + steps
    elif Item(selected.node) in items:
        if has_tasks and selected.task_id:  # the task is gone, so a step back leads to its node
            steps = max(0, steps)
        position = items.index(Item(selected.node)) + steps
    else:  # nothing is selected, so one step in either direction leads to the first node
        position = steps - 1
    return items[max(0, min(position, len(items) - 1))]


class NodeScroll:
    """Decides which nodes are visible if not all of them fit.

    The broken and changed nodes are then listed first. When another node joins them, the strip scrolls to its start to
    show that node, even if this hides the selection. It follows the selection again when the user chooses something,
    or when no such node is left.
    """

    def __init__(self) -> None:
        self.follows_selection = True
        self._top = 0
        self._noteworthy: frozenset[str] = frozenset()

    def update(self, snapshot: ClusterSnapshot) -> None:
        broken = (node.name for node in snapshot.nodes if is_broken(node))
        noteworthy = changed_nodes(snapshot).union(broken)
        if noteworthy == self._noteworthy:
            return
        if not noteworthy:
            self.follows_selection = True
        elif noteworthy - self._noteworthy:
            self.follows_selection = False
        if not self.follows_selection:
            self._top = 0
        self._noteworthy = noteworthy

    def follow_selection(self) -> None:
        self.follows_selection = True

    def scroll_table(self, names: Sequence[str], name_to_show: str, room: int) -> range:
        """Scroll a table with `room` for so many nodes as little as possible, and return the visible positions."""
        if name_to_show in names:
            position = names.index(name_to_show)
            top_with_node_last = position - room + 1
            self._top = max(min(self._top, position), top_with_node_last)
        self._top = max(0, min(self._top, len(names) - room))
        return range(self._top, min(len(names), self._top + room))
