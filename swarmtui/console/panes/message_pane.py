"""Draws the messages that a lesson's page is about, as a sequence diagram.

An arrow needs a node's report. For an entry, that is the follower's log, or the leader's list of the copies that it
knows of. For a repair, it is the follower's events. For an election, see `election_rows`.
"""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.frame import FRAME_CELLS
from swarmtui.console.drawing.ink import PLAIN, Line
from swarmtui.console.model.log_cache import NO_COMMIT
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.panes.election_rows import (
    NO_ANSWER,
    election_rows,
    elections_in,
    fold_pre_votes,
    unanswered_request,
)
from swarmtui.console.panes.framed_pane import FramedPane
from swarmtui.console.panes.sequence_diagram import DiagramRow, sequence_diagram, text_width
from swarmtui.console.view import View
from swarmtui.explain.entries import truncations_in
from swarmtui.explain.event_fields import recipient
from swarmtui.lessons.lesson import Messages, MessageTopic
from swarmtui.objects.events.data import EventName, RaftRole, ReasonCode, event_name, new_role, reason_code


class MessagePane(FramedPane):
    messages: Messages | None = None

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        if self.messages is None:
            return []
        room = max(1, height - FRAME_CELLS - 1)  # the first row has the names
        subject, rows = message_rows(self.messages, view, room)
        names = [node.name for node in view.snapshot.managers]
        text_room = text_width(names, width - FRAME_CELLS)
        rows = [_without_cut_detail(row, text_room) for row in rows]
        lines = sequence_diagram(names, rows, width - FRAME_CELLS)
        has_dashes = any(row.in_flight or row.unanswered for row in rows)
        legend = [(" ╌▹ sent, but not known to have arrived ", "quiet")] if has_dashes else []
        return self.draw_framed(lines, (width, height), "Messages", detail=[(f" {subject} ", "quiet")], footer=legend)


def _without_cut_detail(row: DiagramRow, room: int) -> DiagramRow:
    """Leave out an event's detail if it does not fit. A refusal keeps its reason, which is what the page is about."""
    if row.target or len(f"{row.text} {row.detail}") <= room:
        return row
    return attrs.evolve(row, text=row.text.removesuffix(":"), detail="")


def message_rows(messages: Messages, view: View, room: int) -> tuple[str, list[DiagramRow]]:
    """Return what the messages are about, and at most `room` rows."""
    if messages.topic is MessageTopic.ELECTION:
        return _latest_election(view, room)
    if messages.topic is MessageTopic.SNAPSHOT:
        return "snapshot", _snapshot_rows(view)[-room:]
    if messages.topic is MessageTopic.REPAIR:
        return "repair", _repair_rows(view)[-room:]
    rows = _entry_rows(view, int(messages.index), messages.replies) if messages.index.isdecimal() else []
    return f"entry {messages.index}", rows[:room]


def _latest_election(view: View, room: int) -> tuple[str, list[DiagramRow]]:
    elections = elections_in(view.events)
    if not elections:
        return "no election yet", []
    term = max(elections)
    voters = view.snapshot.voters
    timed_rows = [(time, row) for time, row in election_rows(elections[term], voters) if row.ink != "follower"]
    rows = _folded(timed_rows)
    real_election = _folded([(time, row) for time, row in timed_rows if row.group is None or row.detail == NO_ANSWER])
    pre_votes = _unanswered_pre_votes(view, rows)
    if len(rows) + len(pre_votes) > room and real_election:
        rows = real_election
    leadership = view.snapshot.leadership
    if len(rows) > room and leadership.name and leadership.term == term:
        rows = [row for row in rows if _candidate(row) == leadership.name]
    if len(rows) > room:
        rows = _with_requests_in_one_row(rows)
    return f"election for term {term}", [*rows, *pre_votes][-room:]


def _unanswered_pre_votes(view: View, rows: Sequence[DiagramRow]) -> list[DiagramRow]:
    """Return a row for each pre-vote that is going on, and that nobody has answered."""
    answered = {row.source for row in rows if row.text == "PreVote"}
    requests = []
    for node in view.snapshot.managers:
        if node.condition is NodeCondition.PRE_CANDIDATE and node.name not in answered:
            others = (voter for voter in view.snapshot.voters if voter != node.name)
            requests += [(view.now, unanswered_request(node.name, voter, "PreVote")) for voter in others]
    return _folded(requests)


def _with_requests_in_one_row(rows: Sequence[DiagramRow]) -> list[DiagramRow]:
    """Move the arrows of each candidate's unanswered requests to the row of its answered ones, if it has any."""
    unanswered = {row.source: row for row in rows if row.detail == NO_ANSWER}
    merged = list(rows)
    for row in rows:
        if row.text == "RequestVote" and not row.in_flight and (other := unanswered.pop(row.source, None)):
            merged[merged.index(row)] = attrs.evolve(row, unanswered=((other.source, other.target), *other.more))
            merged.remove(other)
    return merged


def _candidate(row: DiagramRow) -> str:
    """Return the node whose campaign the row belongs to. Of the arrows, only the answers have a colour."""
    is_answer = row.target and row.ink != PLAIN
    return row.target if is_answer else row.source


def _folded(timed_rows: Sequence[tuple[float, DiagramRow]]) -> list[DiagramRow]:
    """Give a candidate's requests one row, and its equal answers another, as its pre-votes have already."""
    grouped = []
    for time, row in timed_rows:
        group = row.group
        if group is None and row.target:
            group = (_candidate(row), row.text, row.detail, row.lost, row.in_flight)
        grouped.append((time, attrs.evolve(row, group=group)))
    return [row for _, row in fold_pre_votes(grouped)]


def _entry_rows(view: View, index: int, replies: Sequence[tuple[str, str]]) -> list[DiagramRow]:
    """Draw how the newest entry at this index has spread from the leader that wrote it."""
    logs = {name: log for name, log in view.log.nodes.items() if index in log.lines}
    if not logs:
        return []
    term, _, text = max(log.lines[index] for log in logs.values())
    leader = _leader_of(view, term)
    if leader not in logs:
        return []
    # A follower in a later term may have got the entry from a later leader.
    followers = [name for name, log in logs.items() if name != leader and log.lines[index][0] == term == log.term]
    holders, _, _ = logs[leader].commits.get(index, NO_COMMIT)
    counted = [name for name in holders if name != leader]
    if not holders:
        counted = [name for name in followers if (name, leader) in replies]
    rows = [DiagramRow(leader, "", text, ink="strong")]
    rows += _arrows([(leader, name) for name in sorted({*followers, *counted})], "AppendEntries")
    rows += _arrows([(name, leader) for name in counted], "stored", "good")
    voters = len(view.snapshot.voters)
    if holders:
        rows.append(DiagramRow(leader, "", "committed:", f"{len(holders)} of {voters}", "leader", glyph="◆"))
    elif index > logs[leader].commit:
        if not followers:
            rows.append(DiagramRow("", "", "no answer yet", "to AppendEntries", "warn"))
        copies = f"on {len(followers) + 1} of {voters}, needs {view.snapshot.quorum.needed}"
        rows.append(DiagramRow("", "", copies, ink="warn"))
    return rows


def _repair_rows(view: View) -> list[DiagramRow]:
    """Draw how the latest conflict ended. Only its leader's AppendEntries makes a follower discard entries."""
    truncations = truncations_in(view.events)
    if not truncations:
        return []
    discard, truncation = truncations[-1]
    follower = discard.node
    leader = _leader_of(view, discard.term)
    earlier = (event for event in view.events if event.node == follower and event.time <= discard.time)
    rows = []
    for event in (event for event in earlier if event.term == discard.term):
        if new_role(event) == RaftRole.FOLLOWER and reason_code(event) == ReasonCode.NEWER_TERM:
            rows.append(DiagramRow(follower, "", f"{follower} adopts term {event.term}"))
        elif event_name(event) == EventName.APPEND_REFUSED:
            rows += _arrows([(leader, follower)], "AppendEntries")
            rows += _arrows([(follower, leader)], "refused: the preceding entry does not match", "bad")
    index = truncation.after + 1
    discarded = ", ".join(text for _, _, text in truncation.entries)
    rows.append(DiagramRow(leader, follower, "AppendEntries", f"with another entry {index}"))
    rows.append(DiagramRow(follower, "", f"{follower} discards its own:", discarded, "warn"))
    return rows


def _leader_of(view: View, term: int) -> str:
    return next((name for name, led_term, _ in view.snapshot.leaders if led_term == term), "")


def _arrows(pairs: Sequence[tuple[str, str]], text: str, ink: str = PLAIN) -> list[DiagramRow]:
    return [DiagramRow(*pairs[0], text, ink=ink, more=tuple(pairs[1:]))] if pairs else []


def _snapshot_rows(view: View) -> list[DiagramRow]:
    rows = []
    senders = {recipient(event): event.node for event in view.events if event_name(event) == EventName.SNAPSHOT_BEGUN}
    for event in view.events:
        name = event_name(event)
        if name == EventName.SNAPSHOT_TAKEN:
            rows.append(DiagramRow(event.node, "", f"{event.node} takes a snapshot"))
        elif name == EventName.SNAPSHOT_INSTALLED and event.node in senders:
            rows.append(DiagramRow(senders[event.node], event.node, "InstallSnapshot", f"up to index {event.index}"))
            rows.append(DiagramRow(event.node, "", f"{event.node} installs it", ink="good"))
    return rows
