"""Explains the selection for the `e` key. It uses only the view, so it also works in history and recordings."""

import attrs

from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.model.log_cache import NO_COMMIT, NodeLog
from swarmtui.console.view import View
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.cluster import explain_cluster
from swarmtui.explain.entries import Copy, explain_entry
from swarmtui.explain.events import explain_event
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.nodes import explain_node
from swarmtui.explain.services import explain_service
from swarmtui.explain.tasks import explain_task
from swarmtui.objects.events import Event

Subject = KeyTarget | Event | int | None
"""Something to explain. An int is a log index, and None stands for the banner and the cluster as a whole."""


def list_subjects(screen: ClusterScreen, view: View) -> list[Subject]:
    """Return the subjects that `e` steps through, the most likely first.

    The selected node may be only the default selection. It therefore comes after an event that the user stepped to, and
    after a banner that mentions the node.
    """
    current_pane = screen.current_pane
    banner = view.snapshot.banner
    rows: dict[object, Subject] = {
        screen.log_grid: screen.log_grid.selected_index,
        screen.event_stream: screen.event_stream.selected_event,
    }
    row = rows.get(current_pane, screen.target)
    chosen: list[Subject] = [] if row is None else [row]
    stepped: list[Subject] = [view.time.event] if view.time and view.time.is_past and view.time.event else []
    if current_pane is not screen.nodes or screen.nodes.chosen_task:
        return [*chosen, *stepped, None]
    if banner is not None and screen.nodes.chosen in banner.nodes:
        return [*stepped, None, *chosen]
    return [*stepped, *chosen, None]


def _copy_in(log: NodeLog, index: int) -> Copy:
    line = log.reported_line(index)
    commit = log.commits.get(index, NO_COMMIT)
    has_condition = log.lines[index].contents.has_condition
    return Copy(line.term, line.kind, line.text, *commit, line.without_effect, line.no_effects, has_condition)


def explain_subject(subject: Subject, view: View) -> Explanation:
    facts = attrs.evolve(view.snapshot.facts, events=in_causal_order(view.events), utc=view.utc)
    if subject is None:
        return explain_cluster(facts)
    if isinstance(subject, Event):
        return explain_event(subject, facts)
    if isinstance(subject, int):
        copies = {name: _copy_in(log, subject) for name, log in view.log.nodes.items() if subject in log.lines}
        return explain_entry(subject, copies, facts)
    if subject.kind == "node":
        return explain_node(subject.name, facts)
    if subject.id in facts.tasks:
        return explain_task(facts.tasks[subject.id], facts)
    if subject.id in facts.services:
        return explain_service(facts.services[subject.id], facts)
    return explain_cluster(facts)
