"""Stamps each node's events late, as a busy machine does, and says in which order a story tells an update."""

import random
from collections import defaultdict

import attrs

from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Story
from swarmtui.console.stories.task_facts import end_reports, is_stop, start_reports
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import Replacement

DELAY_MAX_S = 0.05  # of each node, and again of each event


def with_late_stamps(reports: Reports, dice: random.Random) -> Reports:
    """Return the reports with later times, which keep the order of each node's own events."""
    delays = {node.name: dice.uniform(0, DELAY_MAX_S) for node in reports.snapshot.nodes}
    latest = defaultdict(float)
    events: list[Event] = []
    for event in reports.events:
        if event.node in delays:
            delay = delays[event.node] + dice.choice((0, dice.uniform(0, DELAY_MAX_S)))
            latest[event.node] = max(event.time + delay, latest[event.node] + 1e-5)
            event = attrs.evolve(event, time=latest[event.node])
        events.append(event)
    return attrs.evolve(reports, events=events)


def has_unordered_crash(story: Story, reports: Reports) -> bool:
    """Whether the old task ended by itself just as the new one, which was to start first, started on another node.

    No message orders those two, so late stamps can swap them.
    """
    end = end_reports(reports).get(story.task.old_id)
    start = start_reports(reports).get(story.task.new_id)
    if end is None or start is None or is_stop(end) or end.node == start.node:
        return False
    starts_first = any(event.object == start.object and "starts first" in event.text for event in reports.events)
    return starts_first and abs(end.time - start.time) <= 2 * DELAY_MAX_S


def has_unordered_fault(reports: Reports) -> bool:
    """Whether a fault began or ended just after the leader had replaced a task. `reports` have the true times.

    No message orders those two, so with late stamps that task may be told in the story of the later fault.
    """
    replaced_at = [event.time for event in reports.events if Replacement.from_event(event)]
    faults = filter(is_fault_or_repair, reports.events)
    return any(0 <= fault.time - time <= 2 * DELAY_MAX_S for fault in faults for time in replaced_at)


def slot_order(story: Story) -> list[Phase]:
    """Return whether an update's first slot stopped or started first."""
    if story.task is None or not story.task.is_update:
        return []
    return list(dict.fromkeys(step.phase for step in story.steps if step.phase in (Phase.STOP, Phase.RUN)))
