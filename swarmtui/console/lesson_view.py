"""Hides the panes and warnings that a lesson does not need."""

from __future__ import annotations

import attrs
from msgspec.structs import replace
from textual.geometry import Region

from swarmtui.console.arrangement import (
    BRIEF_CHART_ROWS,
    LIST_ROWS_MIN,
    NODES,
    STORY,
    STORY_ROWS,
    STORY_ROWS_MIN,
    TABLE_EDGES,
    WRITES,
    PaneNeeds,
    Regions,
    arrange,
    rows_for_tasks,
    stack_panes,
)
from swarmtui.console.layouts import RAFT, ScreenLayout
from swarmtui.console.model.cluster_snapshot import CurrentLeader, Picture
from swarmtui.console.model.node_condition import NodeCondition


def arrange_lesson(needs: PaneNeeds, *, shows_story: bool) -> Regions:
    """Place the cards and the lesson's pane, plus the log and the story if they fit.

    The chart is shown only in a lesson whose service has users, and then comes before the story.
    """
    if needs.is_full or needs.layout is not ScreenLayout.RAFT:
        return arrange(needs)
    log = needs.managers + TABLE_EDGES
    is_figure = needs.active == RAFT and not needs.lists_entries
    pane = log if is_figure else LIST_ROWS_MIN
    nodes = min(needs.nodes[-1], needs.height - pane)
    nodes = nodes if nodes >= needs.nodes[0] else 1
    chart = 0
    if needs.has_connections and needs.height - nodes - pane >= BRIEF_CHART_ROWS:
        chart = BRIEF_CHART_ROWS
    spare = needs.height - nodes - pane - chart
    story = min(spare, STORY_ROWS) if shows_story and spare >= (STORY_ROWS_MIN if is_figure else STORY_ROWS) else 0
    if needs.services:
        nodes += rows_for_tasks(needs, nodes, spare - story)
        spare = needs.height - nodes - pane - chart
    spaced_log = log + needs.managers - 1
    if is_figure and story:
        heights = [
            (RAFT, spaced_log if spaced_log - log <= spare - story else log),
            (WRITES, chart),
            (STORY, needs.height),
        ]
    else:
        above = [(RAFT, spaced_log)] if needs.active != RAFT and spaced_log <= spare - story else []
        heights = [*above, (WRITES, chart), (STORY, story), (needs.active, needs.height)]
    return stack_panes(Region(0, 0, needs.width, needs.height), [(NODES, nodes), *heights])[0]


def show_timers_to_scale(picture: Picture) -> Picture:
    """Return the picture with one scale for all election timers, so that the shortest bar runs out first."""
    longest_s = max((node.timer[1] for node in picture.nodes if node.timer), default=0.0)
    nodes = (attrs.evolve(node, timer=(node.timer[0], longest_s)) if node.timer else node for node in picture.nodes)
    return attrs.evolve(picture, nodes=tuple(nodes))


def hide_earlier_votes(picture: Picture, opened_at: float) -> Picture:
    """Return the picture without the votes of an election that nobody saw. They would read as votes on an entry."""
    if all(led_at >= opened_at for _, _, led_at in picture.leaders[-1:]):
        return picture
    term = picture.leaders[-1][1]
    nodes = (attrs.evolve(node, votes=frozenset()) if node.term == term else node for node in picture.nodes)
    return attrs.evolve(picture, nodes=tuple(nodes))


def hide_health_warnings(picture: Picture) -> Picture:
    """Return the picture without warnings: managers show their self-reported roles, and the health is unknown."""
    nodes = tuple(
        attrs.evolve(node, condition=NodeCondition.LEADER) if node.condition is NodeCondition.DOUBTED else node
        for node in picture.nodes
    )
    leadership = picture.leadership
    if not leadership.name and leadership.claims:
        leadership = CurrentLeader(*max(leadership.claims, key=lambda claim: claim[1]))
    return attrs.evolve(picture, nodes=nodes, leadership=leadership, quorum=replace(picture.quorum, known=False))
