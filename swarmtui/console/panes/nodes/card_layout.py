"""Decides which nodes get a card, and divides the node strip's rows.

Neither depends on where the tasks are now, so that nothing on the screen jumps when a task moves.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.console.drawing.cluster import NO_CHIPS, ChipBand, place_cards
from swarmtui.console.drawing.node_card import CARD_WIDTH_MIN, TITLE_EDGES
from swarmtui.console.drawing.value_chip import TALL_CHIP_ROWS
from swarmtui.console.layouts import TALL
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow
from swarmtui.console.panes.nodes.node_chips import chip_band
from swarmtui.objects.states import Availability

CARDS_MAX = 7  # with more managers, a table is shown
WORKER_CARD_WIDTH_MIN = 13
TASK_ROWS_MIN = 2
ARRIVAL_ROWS = 3  # room for the tasks of another node, and for a tag that needs its own row
TASK_ROWS_SHARE = 5  # the tasks take at most a fifth of the screen's height
TWO_ROWS_ABOVE_HEIGHT = 40  # from this screen height, waiting tasks do not displace the arrow
TALL_CHIPS_HEIGHT = 36  # from this screen height, chips may be tall even on cards with tasks
TASK_ROWS_BEFORE_TALL_CHIPS = 5
TALL_CHIP_EXTRA_ROWS = TALL_CHIP_ROWS - 1


class StripRows(NamedTuple):
    """How many rows are `above` the cards, for waiting tasks and the arrow, and how many on them, for `tasks`."""

    above: int
    tasks: int


def nodes_with_cards(snapshot: ClusterSnapshot, width: int, screen_height: int) -> list[list[NodeRow]]:
    """Return the nodes that get a card, grouped by partition side: all nodes, only the managers, or none."""
    if not 0 < len(snapshot.managers) <= CARDS_MAX:
        return []
    if not snapshot.capabilities.shows_raft:  # host names can be long, and the table has room for them
        width_min = max(WORKER_CARD_WIDTH_MIN, *(len(node.name) + TITLE_EDGES for node in snapshot.nodes))
        fits = screen_height >= TALL and place_cards([len(snapshot.nodes)], width)[0] >= width_min
        return [list(snapshot.nodes)] if fits else []
    return _on_sides(snapshot.nodes, snapshot, width, WORKER_CARD_WIDTH_MIN) or managers_with_cards(snapshot, width)


def managers_with_cards(snapshot: ClusterSnapshot, width: int) -> list[list[NodeRow]]:
    """Return the managers, grouped by partition side, or none if their cards do not fit."""
    if len(snapshot.managers) > CARDS_MAX:
        return []
    return _on_sides(snapshot.managers, snapshot, width, CARD_WIDTH_MIN)


def _on_sides(nodes: Sequence[NodeRow], snapshot: ClusterSnapshot, width: int, width_min: int) -> list[list[NodeRow]]:
    if place_cards([len(nodes)], width)[0] < width_min:  # as if unpartitioned, to keep the layout stable
        return []
    sides = ([node for node in nodes if node.name in side] for side in snapshot.sides)
    return [side for side in sides if side]


def chips_on_cards(snapshot: ClusterSnapshot, card_count: int, width: int) -> ChipBand:
    """Return the least room that the chips need."""
    return NO_CHIPS if snapshot.key_values is None else chip_band(snapshot.key_values.key, card_count, width)


def rows_for_tall_chips(snapshot: ClusterSnapshot, screen_height: int) -> int:
    """Return how many more rows the strip asks for, to make its chips tall."""
    return TALL_CHIP_EXTRA_ROWS if snapshot.key_values is not None and screen_height >= TALL_CHIPS_HEIGHT else 0


def has_tall_chips(snapshot: ClusterSnapshot, spare: int, wanted: StripRows) -> bool:
    """Whether the chips can have some of the `spare` rows. Without services, the cards need them only for `drained`."""
    if snapshot.key_values is None:
        return False
    if snapshot.has_records and not snapshot.services:
        needed = int(any(node.availability is not Availability.ACTIVE for node in snapshot.nodes))
    else:
        needed = wanted.above + min(wanted.tasks, TASK_ROWS_BEFORE_TALL_CHIPS)
    return spare - needed >= TALL_CHIP_EXTRA_ROWS


def wanted_rows(snapshot: ClusterSnapshot, screen_height: int) -> StripRows:
    """Return the rows that the strip would use if the screen had room for them."""
    if snapshot.has_records and not snapshot.services:
        return StripRows(1, 1)
    tasks = min(rows_for_all_tasks(snapshot), screen_height // TASK_ROWS_SHARE)
    return StripRows(2 if screen_height >= TWO_ROWS_ABOVE_HEIGHT else 1, tasks)


def rows_for_all_tasks(snapshot: ClusterSnapshot) -> int:
    """Return the rows that a card needs to name its share of the tasks, and some that arrive."""
    replicas = [service.wanted for service in snapshot.services if not service.mode.startswith("global")]
    # Each node runs a task of every global service, and its share of the replicas.
    per_node = len(snapshot.services) - len(replicas) + math.ceil(sum(replicas) / len(snapshot.nodes))
    return max(TASK_ROWS_MIN, per_node) + ARRIVAL_ROWS


def divide_rows(spare: int, wanted: StripRows) -> StripRows:
    """Divide the `spare` rows between the two parts, one at a time and in order of need. Tasks get any surplus."""
    order = ["tasks", "tasks", "above", "tasks", "tasks", "tasks", "above"]
    allotted = dict.fromkeys(StripRows._fields, 0)
    for part in order:
        if sum(allotted.values()) < spare and allotted[part] < getattr(wanted, part):
            allotted[part] += 1
    return StripRows(allotted["above"], max(0, spare - allotted["above"]))
