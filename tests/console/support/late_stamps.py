"""Stamps each node's events late, as a busy machine does, and checks that no step acts on a message before it came."""

import math
import random
import re
from collections import defaultdict
from collections.abc import Callable

import attrs

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.observations import EventSeen, MarkSeen
from swarmtui.console.stories.fault_steps import ended_nodes
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Story
from swarmtui.console.stories.task_facts import end_reports, is_stop, start_reports
from swarmtui.objects.events import Event
from tests.console.support.virtual_console import VirtualConsole

DELAY_MAX_S = 0.05  # of each node, and again of each event
BEFORE_KILL_S = 0.001  # leaves room for the reports that were due at the same time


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


def late_history(console: VirtualConsole, delay_s: Callable[[str], float]) -> tuple[Reports, Timeline]:
    """Return what the console would have if each event and status update were stamped late, as by real processes.

    `delay_s` gives the delay of a node's next report. Each node's reports keep their order, and precede its kill.
    """
    latest = defaultdict(float)
    ends = [(node, event.time) for event in console.model.events.events for node in ended_nodes(event)]

    def stamp(node: str, time: float) -> float:
        killed_at = min((at for ended, at in ends if ended == node and at >= time), default=math.inf)
        late_time = min(time + delay_s(node), killed_at - BEFORE_KILL_S)
        latest[node] = max(time, late_time, latest[node] + 1e-5)
        return latest[node]

    observed = []
    for arrived_at, seen in console.observed:
        if isinstance(seen, EventSeen) and seen.event.node in console.model.nodes and arrived_at - seen.event.time < 1:
            seen = EventSeen(attrs.evolve(seen.event, time=stamp(seen.event.node, seen.event.time)))
            arrived_at = max(arrived_at, seen.event.time)
        elif isinstance(seen, MarkSeen):
            seen = MarkSeen(seen.node, attrs.evolve(seen.mark, time=stamp(seen.node, seen.mark.time)))
            arrived_at = max(arrived_at, seen.mark.time)
        observed.append((arrived_at, seen))
    timeline = Timeline(console.model.manifest)
    for arrived_at, seen in sorted(observed, key=lambda pair: pair[0]):
        timeline.add(seen, arrived_at)
    timeline.flush()
    events = [seen.event for _, seen in observed if isinstance(seen, EventSeen)]
    return Reports(console.snapshot, console.model.log, events, timeline.marks_since), timeline


def names_in(text: str) -> set[str]:
    return set(re.findall(r"\bn\d\b", text))


def _reporters(text: str, reports: Reports, term: int = 0) -> set[str]:
    return {event.node for event in reports.events if event.text == text and term in (0, event.term)}


def check_election_order(story: Story, reports: Reports) -> None:
    """Check that a win follows its votes, and the winner's term a majority of pre-votes.

    Only what has been reported can be told: the events of a node that has just been started may be missing.
    """
    win = next((step for step in story.steps if step.phase is Phase.WIN and not story.leader), None)
    if win is None:
        return
    winner, term, counted = re.match(r"(n\d) won term (\d+) with the votes of ([^;]*)", win.text).groups()
    voter_count = int(re.search(r"of (\d) votes", win.why)[1])
    reported_pre_votes = _reporters(f"pre-vote granted to {winner} for term {term}", reports)
    reported_votes = _reporters(f"vote granted to {winner}", reports, int(term))
    agreeing = {winner}
    voted = set()
    for step in story.steps[: story.steps.index(win)]:
        action = re.search(r" (would vote for|started term|voted for) ?(\w*)", step.text)
        if action is None:
            continue
        actors = names_in(step.text[: action.start()])
        match action.groups():
            case "would vote for", candidate if candidate == winner:
                agreeing |= actors
            case "started term", started if winner in actors and started == term:
                if len(agreeing) <= voter_count / 2 and "transferred" not in step.text:
                    assert reported_pre_votes <= agreeing, story
                    assert "not all of them have reported" in step.why, story
                voted = {winner}
            case "voted for", candidate if candidate == winner and voted:
                voted |= actors
    assert names_in(counted) & reported_votes <= voted, story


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


def slot_order(story: Story) -> list[Phase]:
    """Return whether an update's first slot stopped or started first."""
    if story.task is None or not story.task.is_update:
        return []
    return list(dict.fromkeys(step.phase for step in story.steps if step.phase in (Phase.STOP, Phase.RUN)))
