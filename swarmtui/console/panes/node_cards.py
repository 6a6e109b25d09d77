"""Turns what the nodes reported into cards."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from swarmtui.console.drawing.ink import Span, line_width, one_line, service_ink, shorten
from swarmtui.console.drawing.node_card import NEW_ROW, Card, Standing, wrap_words
from swarmtui.console.model.node_condition import LOOKS, NodeCondition
from swarmtui.console.model.picture import NodeRow, Picture
from swarmtui.console.model.services import Override, TaskRow
from swarmtui.health.quorum import QuorumHealth
from swarmtui.objects.states import Availability
from swarmtui.util.durations import format_age

VOTES_SHOWN_S = 60.0  # votes stay visible this long, because an election is too fast to watch

STANDINGS = {
    NodeCondition.LEADER: Standing.LEADER,
    NodeCondition.DOUBTED: Standing.CANDIDATE,
    NodeCondition.CANDIDATE: Standing.CANDIDATE,
    NodeCondition.PRE_CANDIDATE: Standing.CANDIDATE,
}
RUNS: Span = ("runs", "quiet")
NOT_RUNNING = {Override.PAUSED: "paused", Override.STOPPED: "stopped"}
AVAILABILITIES = {Availability.DRAIN: "drained", Availability.PAUSE: "no new tasks"}


def has_fresh_election(picture: Picture) -> bool:
    """Whether the leader took over from another a short while ago."""
    since = picture.leadership.since
    is_successor = picture.can.shows_raft and len(picture.managers) > 1 and len(picture.leaders) > 1
    return is_successor and since is not None and picture.now - since < VOTES_SHOWN_S


def build_card(node: NodeRow, picture: Picture, room: tuple[int, int], *, is_selected: bool) -> Card:
    """Build a node's card. `room` is the (width, rows) available for its tasks."""
    condition = node.condition
    if condition.is_responding:
        standing = STANDINGS.get(condition, Standing.FOLLOWER)
    else:
        standing = Standing.DEAD if condition.is_dead else Standing.UNKNOWN
    source = _followed_node(node, picture)
    since = picture.leadership.since or 0.0
    is_recent = source is not None and (
        source.condition is NodeCondition.CANDIDATE or picture.now - since < VOTES_SHOWN_S
    )
    return Card(
        name=one_line(node.name),
        standing=standing,
        role=_role_text(node, standing),
        term=node.term if node.is_manager else 0,
        timer=node.timer[0] / node.timer[1] if node.timer and node.is_manager else None,
        votes=tuple(name in node.votes for name in node.electorate or picture.voters) if node.votes else (),
        note=_status_note(node, picture),
        tasks=_card_task_spans(node, picture, *room),
        follows="" if source is None else one_line(source.name),
        link_label=f"voted for {one_line(source.name)}"
        if is_recent and source is not None and node.name in source.votes
        else "",
        is_selected=is_selected,
    )


def _followed_node(node: NodeRow, picture: Picture) -> NodeRow | None:
    """Return the leader that reaches this node, or the candidate that has its vote."""
    if not node.condition.is_responding:
        return None
    for other in picture.managers:
        if other is not node and other.term == node.term:
            if other.condition in (NodeCondition.LEADER, NodeCondition.DOUBTED) and node.name in other.reached:
                return other
            if other.condition is NodeCondition.LEADER and node.name in other.votes & picture.reachable:
                return other
            if other.condition is NodeCondition.CANDIDATE and node.name in other.votes:
                return other
    return None


def _status_note(node: NodeRow, picture: Picture) -> Span | None:
    if not node.condition.is_responding:
        form = "{} ago" if node.condition.is_dead else "for {}"
        return ("" if node.since is None else form.format(format_age(picture.now - node.since))), "quiet"
    if node.condition is NodeCondition.DOUBTED:
        return "no quorum", "warn"
    is_asking = node.condition is NodeCondition.PRE_CANDIDATE  # being cut off is why it asks in vain
    if node.cut_off and (len(picture.sides) == 1 or not node.is_manager or is_asking):
        return "cut off", "bad"
    votes = node.votes.intersection(node.electorate or picture.voters)
    if node.condition is NodeCondition.CANDIDATE and len(votes) >= picture.quorum.needed:
        return "votes due", ""  # they are cast, but it would lead if they had arrived
    if node.condition is NodeCondition.LEADER and len(votes) < picture.quorum.needed:
        return f"hears {len(node.reached)}/{len(picture.voters)}", "quiet"
    return ("has no vote", "quiet") if node.condition is NodeCondition.WORKER else None


def side_caption(side: Sequence[NodeRow], picture: Picture, width: int) -> str:
    """Return a caption for a side of a partition that is too small to elect a leader, or "" for any other side."""
    voters = sum(node.name in picture.voters and node.condition.is_responding for node in side)
    is_cut_off = len(picture.sides) > 1 and any(node.cut_off for node in side)
    if voters >= picture.quorum.needed or not (is_cut_off or picture.quorum.health is QuorumHealth.NO_QUORUM):
        return ""
    reason = f"a leader needs {picture.quorum.needed} of {len(picture.voters)} votes"
    texts = (f"cut off: {reason}", "cut off: too few to elect", "cut off") if is_cut_off else (reason, "no quorum")
    return next((text for text in texts if len(text) <= width and voters), texts[-1])


def _role_text(node: NodeRow, standing: Standing) -> str:
    look = LOOKS[node.condition]
    return look.word if standing is Standing.FOLLOWER else f"{look.glyph} {look.word}"


def _card_task_spans(node: NodeRow, picture: Picture, width: int, rows: int) -> tuple[Span, ...]:
    """Lay out a card's tasks in rows with headings. If space is short, omit the heading `runs` first."""
    groups, before = _task_groups(node, picture), [[word] for word in availability_spans(node)]
    lines = before + [row for heading, names in groups for row in _rows_with_heading(heading, names, width)]
    if len(lines) > rows or any(_width(line) > width for line in lines):
        if len(before) + len(groups) != rows:
            return *availability_spans(node), *task_spans(node, picture)
        lines = before + [_fit_on_one_row(heading, names, width) for heading, names in groups]
    return tuple(word for line in lines for word in (NEW_ROW, *line))[1:]


def _rows_with_heading(heading: Span, names: Sequence[Span], width: int) -> list[list[Span]]:
    rows: list[list[Span]] = [[]]
    for name in names:
        if rows[-1] and _width([heading, *_with_commas([*rows[-1], name])]) > width:
            rows.append([])
        rows[-1].append(name)
    if heading != RUNS and len(rows) > 1 and _width([heading, *rows[0]]) > width:
        return [[heading], _with_commas(names)]
    if len(rows) > 2:  # too many rows, so do not repeat the heading
        return [[heading, *_with_commas(rows[0])], _with_commas(names[len(rows[0]) :])]
    return [[heading, *_with_commas(row)] for row in rows]


def _fit_on_one_row(heading: Span, names: Sequence[Span], width: int) -> list[Span]:
    words = [heading, *_with_commas(names)]
    if heading == RUNS and _width(words) > width:
        words = words[1:]
    if _width(words) <= width:
        return words
    if heading == RUNS:
        return [word for word in wrap_words(words, width, 1)[0] if word[0].strip()]
    text = ", ".join(name for name, _ in names)
    return [heading, (shorten(text, max(1, width - _width([heading]) - 1)), names[0][1])]


def _width(words: Sequence[Span]) -> int:
    return line_width(words) + len(words) - 1


def _with_commas(names: Sequence[Span]) -> list[Span]:
    return [*((f"{name},", ink) for name, ink in names[:-1]), names[-1]]


def availability_spans(node: NodeRow) -> list[Span]:
    return [(AVAILABILITIES[node.availability], "paused")] if node.availability in AVAILABILITIES else []


def task_spans(node: NodeRow, picture: Picture, *, with_runs_heading: bool = False) -> list[Span]:
    """List the node's services, such as `runs db, web`, `lost web`, `still runs web` or `cut web`."""
    words = [word for heading, names in _task_groups(node, picture) for word in (heading, *_with_commas(names))]
    return words if with_runs_heading else [word for word in words if word != RUNS]


def _task_groups(node: NodeRow, picture: Picture) -> list[tuple[Span, list[Span]]]:
    """Group the node's services by heading, with the running ones first."""
    groups: dict[Span, list[Span]] = {}
    counts = Counter((*_task_heading_and_ink(task, node, picture), task.service) for task in node.tasks)
    for (heading, ink, service), count in counts.items():
        groups.setdefault(heading, []).append((f"{one_line(service)}{f'×{count}' if count > 1 else ''}", ink))
    return sorted(groups.items(), key=lambda group: (group[0] != RUNS, group[0]))


def _task_heading_and_ink(task: TaskRow, node: NodeRow, picture: Picture) -> tuple[Span, str]:
    if task.is_lost:
        return ("lost", "error"), "quiet"
    if task.is_unknown and node.condition is NodeCondition.PAUSED:
        return (NOT_RUNNING[Override.PAUSED], "quiet"), "quiet"
    if (
        task.is_unknown and node.condition.is_responding and task.id in picture.usage
    ):  # usage shows that its process is alive
        return ("still runs", "warn"), service_ink(task.ink)
    if task.is_unknown or (picture.can.is_local and node.condition in (NodeCondition.SILENT, NodeCondition.ASKING)):
        return ("unknown:", "quiet"), "quiet"
    if not task.is_running:
        return (NOT_RUNNING.get(task.override, "starts"), "quiet"), "quiet"
    mark = picture.traffic_marks.get(task.id)
    return RUNS if mark is None or mark.is_between_nodes else (mark.word, "warn"), service_ink(task.ink)
