"""Turns what the nodes reported into cards."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from swarmtui.commands.framework.quorum import Health
from swarmtui.console.drawing.ink import Span, one_line, service_ink
from swarmtui.console.drawing.node_card import Card, Standing, word_rows
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.picture import NodeRow, Picture
from swarmtui.console.model.services import Override, TaskRow
from swarmtui.objects.states import Availability
from swarmtui.util.durations import elapsed

VOTES_SHOWN_S = 60.0  # an election is over in less than a frame, so its votes stay on the links

STANDINGS = {
    NodeCondition.LEADER: Standing.LEADER,
    NodeCondition.DOUBTED: Standing.CANDIDATE,
    NodeCondition.CANDIDATE: Standing.CANDIDATE,
    NodeCondition.PRE_CANDIDATE: Standing.CANDIDATE,
}
NOT_RUNNING = {Override.PAUSED: "paused", Override.STOPPED: "stopped"}
AVAILABILITIES = {Availability.DRAIN: "drained", Availability.PAUSE: "no new tasks"}


def card_of(node: NodeRow, picture: Picture, room: tuple[int, int], *, is_selected: bool) -> Card:
    """`room` is the width and the number of rows for its tasks."""
    condition, look = node.condition, LOOKS[node.condition]
    if condition.answers:
        standing = STANDINGS.get(condition, Standing.FOLLOWER)
    else:
        standing = Standing.DEAD if condition.is_dead else Standing.UNKNOWN
    source = _linked_to(node, picture)
    since = picture.leadership.since or 0.0
    is_recent = source is not None and (
        source.condition is NodeCondition.CANDIDATE or picture.now - since < VOTES_SHOWN_S
    )
    return Card(
        name=one_line(node.name),
        standing=standing,
        role=look.word if standing is Standing.FOLLOWER else f"{look.glyph} {look.word}",
        term=node.term if node.is_manager else 0,
        timer=node.timer[0] / node.timer[1] if node.timer and node.is_manager else None,
        votes=tuple(name in node.votes for name in picture.voters) if node.votes else (),
        note=_note(node, picture),
        tasks=_card_words(node, picture, *room),
        follows="" if source is None else one_line(source.name),
        link_label=f"voted for {one_line(source.name)}"
        if is_recent and source is not None and node.name in source.votes
        else "",
        is_selected=is_selected,
    )


def _linked_to(node: NodeRow, picture: Picture) -> NodeRow | None:
    """The leader that reaches this node, or the candidate that has its vote."""
    if not node.condition.answers:
        return None
    for other in picture.managers:
        if other is not node and other.term == node.term:
            if other.condition in (NodeCondition.LEADER, NodeCondition.DOUBTED) and node.name in other.reached:
                return other
            if other.condition is NodeCondition.CANDIDATE and node.name in other.votes:
                return other
    return None


def _note(node: NodeRow, picture: Picture) -> Span | None:
    if not node.condition.answers:
        form = "{} ago" if node.condition.is_dead else "for {}"
        return ("" if node.since is None else form.format(elapsed(picture.now - node.since))), "quiet"
    if node.condition is NodeCondition.DOUBTED:
        return "no quorum", "warn"
    if node.cut_off and (len(picture.sides) == 1 or not node.is_manager):
        return "cut off", "bad"
    votes = node.votes.intersection(picture.voters)  # the voters may have changed since the election
    if node.condition is NodeCondition.LEADER and len(votes) < picture.quorum.needed:
        return f"hears {len(node.reached)}/{len(picture.voters)}", "quiet"
    return ("has no vote", "quiet") if node.condition is NodeCondition.WORKER else None


def caption_of(side: Sequence[NodeRow], picture: Picture, width: int) -> str:
    """Says why this side of the cluster has no leader, if it is too small to elect one."""
    voters = sum(node.name in picture.voters and node.condition.answers for node in side)
    is_cut_off = len(picture.sides) > 1 and any(node.cut_off for node in side)
    if voters >= picture.quorum.needed or not (is_cut_off or picture.quorum.health is Health.NO_QUORUM):
        return ""
    reason = f"a leader needs {picture.quorum.needed} of {len(picture.voters)} votes"
    texts = (f"cut off: {reason}", "cut off: too few to elect", "cut off") if is_cut_off else (reason, "no quorum")
    return next((text for text in texts if len(text) <= width and voters), texts[-1])


def _card_words(node: NodeRow, picture: Picture, width: int, rows: int) -> tuple[Span, ...]:
    """The word `runs` gives way to the tasks."""
    words = *availability_words(node), *task_words(node, picture, says_runs=True)
    if len(word_rows(words, width, rows + 1)) <= rows:
        return words
    return *availability_words(node), *task_words(node, picture)


def availability_words(node: NodeRow) -> list[Span]:
    return [(AVAILABILITIES[node.availability], "paused")] if node.availability in AVAILABILITIES else []


def task_words(node: NodeRow, picture: Picture, *, says_runs: bool = False) -> list[Span]:
    """Lists the node's services: `runs db, web`, `lost web`, `last seen web`, `cut web`."""
    counts = Counter((*_task_look(task, node, picture), task.service) for task in node.tasks)
    words: list[Span] = []
    for heading in sorted({heading for heading, _, _ in counts}):
        group = [
            (f"{one_line(service)}{f'×{count}' if count > 1 else ''}", ink)
            for (own, ink, service), count in counts.items()
            if own == heading
        ]
        words += [heading] if heading[0] else [("runs", "quiet")] * says_runs
        words += [*((f"{word},", ink) for word, ink in group[:-1]), group[-1]]
    return words


def _task_look(task: TaskRow, node: NodeRow, picture: Picture) -> tuple[Span, str]:
    """The task's heading and ink."""
    if task.lost:
        return ("lost", "error"), "quiet"
    if task.is_unknown or (picture.can.is_local and node.condition in (NodeCondition.SILENT, NodeCondition.ASKING)):
        return ("last seen", "quiet"), "quiet"
    if not task.is_running:
        return (NOT_RUNNING.get(task.override, "starting"), "quiet"), "quiet"
    mark = picture.traffic_marks.get(task.id)
    return ("", "") if mark is None or mark.is_between_nodes else (mark.word, "warn"), service_ink(task.ink)
