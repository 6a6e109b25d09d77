"""Decides which nodes get a card, and divides the node strip's rows.

Neither depends on where the tasks are now, so that nothing on the screen jumps when a task moves.
"""

from __future__ import annotations

import math
from typing import NamedTuple

from swarmtui.console.drawing.cluster import place_cards
from swarmtui.console.drawing.node_card import CARD_WIDTH_MIN, TITLE_EDGES
from swarmtui.console.layouts import TALL
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, NodeRow

CARDS_MAX = 7  # with more managers, a table is shown
WORKER_CARD_WIDTH_MIN = 13
TASK_ROWS_MIN = 2
ARRIVAL_ROWS = 3  # room for the tasks of another node, and for a tag that needs its own row
TASK_ROWS_SHARE = 5  # the tasks take at most a fifth of the screen's height
TWO_ROWS_ABOVE_HEIGHT = 40  # from this screen height, waiting tasks do not displace the arrow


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
    for nodes, width_min in ((snapshot.nodes, WORKER_CARD_WIDTH_MIN), (snapshot.managers, CARD_WIDTH_MIN)):
        if place_cards([len(nodes)], width)[0] >= width_min:  # as if unpartitioned, to keep the layout stable
            sides = ([node for node in nodes if node.name in side] for side in snapshot.sides)
            return [side for side in sides if side]
    return []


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
