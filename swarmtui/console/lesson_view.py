"""Hides the panes and warnings that a lesson does not need."""

from functools import partial

import attrs
from msgspec.structs import replace
from textual.geometry import Region

from swarmtui.console.arrangement import (
    ARROW_ROWS,
    BRIEF_CHART_ROWS,
    LIST_ROWS_MIN,
    NODES,
    SHORT_WHAT_HAPPENED_ROWS,
    TABLE_EDGES,
    WHAT_HAPPENED,
    WHAT_HAPPENED_ROWS,
    WHAT_HAPPENED_ROWS_MIN,
    WRITES,
    PaneNeeds,
    Regions,
    arrange,
    rows_for_tasks,
    stack_panes,
)
from swarmtui.console.layouts import RAFT, TASKS, ScreenLayout
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, CurrentLeader
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.raft_screen.of_view import FindPassage
from swarmtui.console.view import View
from swarmtui.lessons.lesson import Messages, MessageTopic
from swarmtui.steps.passages import find_election, find_entry, find_repair, find_snapshot

SHORT_LIST_ROWS = TABLE_EDGES + 3  # a list shrinks to this before the cards lose the names of their tasks
PANE_ROWS_MIN = TABLE_EDGES + 1  # and any pane to this before the cards are given up


def arrange_lesson(needs: PaneNeeds, *, shows_what_happened: bool, puts_nodes_first: bool = False) -> Regions:
    """Place the cards and the lesson's pane, plus the log and "What happened" if they fit.

    The chart is shown only in a lesson whose service has users, and then comes before "What happened".
    """
    if needs.is_full or needs.layout is not ScreenLayout.RAFT:
        return arrange(needs)
    log_rows = needs.managers + TABLE_EDGES
    shows_log_diagram = needs.active == RAFT and not needs.lists_entries
    if puts_nodes_first and shows_log_diagram and not needs.is_at_log and needs.height >= needs.nodes[0]:
        return _arrange_nodes_first(needs, shows_what_happened=shows_what_happened)
    pane_rows = log_rows if shows_log_diagram else LIST_ROWS_MIN
    if needs.services and needs.active == TASKS:
        named_task_rows = needs.nodes[-1] - ARROW_ROWS
        pane_rows = max(SHORT_LIST_ROWS, min(pane_rows, needs.height - named_task_rows))
    if needs.is_at_nodes and needs.height - needs.nodes[0] >= PANE_ROWS_MIN:
        pane_rows = min(pane_rows, needs.height - needs.nodes[0])
    node_rows = min(needs.nodes[-1], needs.height - pane_rows)
    if node_rows < needs.nodes[0]:
        node_rows = 1
    chart_rows = 0
    if needs.has_connections and needs.height - node_rows - pane_rows >= BRIEF_CHART_ROWS:
        chart_rows = BRIEF_CHART_ROWS
    spare = needs.height - node_rows - pane_rows - chart_rows
    banner_rows_min = WHAT_HAPPENED_ROWS_MIN if shows_log_diagram else WHAT_HAPPENED_ROWS
    banner_rows = 0
    if shows_what_happened and spare >= banner_rows_min:
        banner_rows = min(spare, WHAT_HAPPENED_ROWS)
    if needs.services:
        node_rows += rows_for_tasks(needs, node_rows, spare - banner_rows)
        spare = needs.height - node_rows - pane_rows - chart_rows
    spaced_log_rows = log_rows + needs.managers - 1
    if shows_log_diagram and banner_rows:
        heights = [
            (RAFT, spaced_log_rows if spaced_log_rows - log_rows <= spare - banner_rows else log_rows),
            (WRITES, chart_rows),
            (WHAT_HAPPENED, needs.height),
        ]
    else:
        above = [(RAFT, spaced_log_rows)] if needs.active != RAFT and spaced_log_rows <= spare - banner_rows else []
        heights = [*above, (WRITES, chart_rows), (WHAT_HAPPENED, banner_rows), (needs.active, needs.height)]
    return stack_panes(Region(0, 0, needs.width, needs.height), [(NODES, node_rows), *heights])[0]


def _arrange_nodes_first(needs: PaneNeeds, *, shows_what_happened: bool) -> Regions:
    """Give the cards the rows that their tasks need. The chart, "What happened" and the log follow if they fit."""
    spare = needs.height - needs.full_node_rows
    wanted = {
        WRITES: BRIEF_CHART_ROWS if needs.has_connections else 0,
        WHAT_HAPPENED: SHORT_WHAT_HAPPENED_ROWS if shows_what_happened else 0,
        RAFT: needs.managers + TABLE_EDGES,
    }
    heights = {NODES: needs.full_node_rows, RAFT: 0, WRITES: 0, WHAT_HAPPENED: 0}
    for pane, rows in wanted.items():
        if rows <= spare:
            heights[pane] = rows
            spare -= rows
    growing_pane = next((pane for pane in (WHAT_HAPPENED, RAFT) if heights[pane]), NODES)
    heights[growing_pane] += spare
    return stack_panes(Region(0, 0, needs.width, needs.height), list(heights.items()))[0]


def passage_finder(messages: Messages) -> FindPassage:
    """Return the function that finds the steps which a page is about."""
    match messages.topic:
        case MessageTopic.ELECTION:
            return partial(find_election, counts_pre_votes=True)
        case MessageTopic.ENTRY:
            return partial(find_entry, index=int(messages.index) if messages.index.isdecimal() else 0)
        case MessageTopic.REPAIR:
            return find_repair
        case MessageTopic.SNAPSHOT:
            return find_snapshot


def as_earlier_page(view: View) -> View:
    """Return a copy of the view that no longer changes with the cluster."""
    return attrs.evolve(
        view,
        log=view.log.copy(),
        events=tuple(view.events),
        output=view.output.copy(),
        held_at=view.now,
        echo="",
        is_earlier_page=True,
    )


def show_timers_to_scale(snapshot: ClusterSnapshot, election_timeout_s: float) -> ClusterSnapshot:
    """Return the snapshot with one scale for all election timers, so that the shortest bar runs out first.

    A full bar is the longest timer that a node can draw. So no bar changes when another node's timer does.
    """
    longest_s = 2 * election_timeout_s * snapshot.facts.pace
    nodes = []
    for node in snapshot.nodes:
        # A node can report a new pace before the host does.
        timer = None if node.timer is None else (min(node.timer[0], longest_s), longest_s)
        nodes.append(attrs.evolve(node, timer=timer))
    return attrs.evolve(snapshot, nodes=tuple(nodes))


def hide_earlier_votes(snapshot: ClusterSnapshot, opened_at: float) -> ClusterSnapshot:
    """Return the snapshot without the votes of an election before the lesson, which look like votes on an entry."""
    if not snapshot.leaders:
        return snapshot
    _, term, led_at = snapshot.leaders[-1]
    if led_at >= opened_at:
        return snapshot
    nodes = (attrs.evolve(node, votes=frozenset()) if node.term == term else node for node in snapshot.nodes)
    return attrs.evolve(snapshot, nodes=tuple(nodes))


def hide_health_warnings(snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Return the snapshot without warnings: managers show their self-reported roles, and the health is unknown."""
    nodes = tuple(
        attrs.evolve(node, condition=NodeCondition.LEADER) if node.condition is NodeCondition.DOUBTED else node
        for node in snapshot.nodes
    )
    leadership = snapshot.leadership
    if not leadership.name and leadership.claims:
        leadership = CurrentLeader(*max(leadership.claims, key=lambda claim: claim[1]))
    return attrs.evolve(snapshot, nodes=nodes, leadership=leadership, quorum=replace(snapshot.quorum, known=False))
