"""Chooses the exchanges that a lesson's page is about, and as many of them as it has room for."""

from collections.abc import Sequence

import attrs

from swarmtui.console.drawing.ink import PLAIN
from swarmtui.console.model.exchange import Arrow, Exchange, event_at, merged, messages
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.stories.election_messages import (
    NO_ANSWER,
    PRE_VOTE,
    REQUEST_VOTE,
    election_exchanges,
    elections_in,
    fold_pre_votes,
    unanswered_request,
)
from swarmtui.console.stories.entry_facts import entry_facts
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase
from swarmtui.console.stories.write_steps import APPEND_ENTRIES, write_steps
from swarmtui.explain.entries import truncations_in
from swarmtui.explain.event_fields import recipient
from swarmtui.lessons.lesson import Messages, MessageTopic
from swarmtui.objects.events.data import EventName, RaftRole, ReasonCode, event_name, new_role, reason_code


def page_exchanges(page: Messages, reports: Reports, room: int) -> tuple[str, list[Exchange]]:
    """Return what the messages are about, and at most `room` exchanges."""
    if page.topic is MessageTopic.ELECTION:
        return _latest_election(reports, room)
    if page.topic is MessageTopic.SNAPSHOT:
        return "snapshot", _snapshot_rows(reports)[-room:]
    if page.topic is MessageTopic.REPAIR:
        return "repair", _repair_rows(reports)[-room:]
    return f"entry {page.index}", _entry_rows(page, reports, room)


def _latest_election(reports: Reports, room: int) -> tuple[str, list[Exchange]]:
    elections = elections_in(reports.events)
    if not elections:
        return "no election yet", []
    term = max(elections)
    voters = reports.snapshot.voters
    timed_rows = [(time, row) for time, row in election_exchanges(elections[term], voters) if row.ink != "follower"]
    rows = _folded(timed_rows)
    real_election = _folded([(time, row) for time, row in timed_rows if row.group is None or row.detail == NO_ANSWER])
    pre_votes = _unanswered_pre_votes(reports, rows)
    if len(rows) + len(pre_votes) > room and real_election:
        rows = real_election
    leadership = reports.snapshot.leadership
    if len(rows) > room and leadership.name and leadership.term == term:
        rows = [row for row in rows if _candidate(row) == leadership.name]
    if len(rows) > room:
        rows = _with_requests_in_one_row(rows)
    return f"election for term {term}", [*rows, *pre_votes][-room:]


def _unanswered_pre_votes(reports: Reports, rows: Sequence[Exchange]) -> list[Exchange]:
    """Return a row for each pre-vote that is going on, and that nobody has answered."""
    answered = {_candidate(row) for row in rows if row.text == PRE_VOTE}
    requests = []
    for node in reports.snapshot.managers:
        if node.condition is NodeCondition.PRE_CANDIDATE and node.name not in answered:
            others = (voter for voter in reports.snapshot.voters if voter != node.name)
            requests += [(reports.snapshot.now, unanswered_request(node.name, voter, PRE_VOTE)) for voter in others]
    return _folded(requests)


def _with_requests_in_one_row(rows: Sequence[Exchange]) -> list[Exchange]:
    """Move the arrows of each candidate's unanswered requests to the row of its answered ones, if it has any."""
    unanswered = {_candidate(row): row for row in rows if row.detail == NO_ANSWER}
    kept = list(rows)
    for row in rows:
        if row.text == REQUEST_VOTE and row.detail != NO_ANSWER and (other := unanswered.pop(_candidate(row), None)):
            kept[kept.index(row)] = merged([row, other])
            kept.remove(other)
    return kept


def _candidate(row: Exchange) -> str:
    """Return the node whose campaign the row belongs to. Of the arrows, only the answers have a colour."""
    if not row.arrows:
        return row.nodes[0]
    return row.arrows[0].source if row.ink == PLAIN else row.arrows[0].target


def _folded(timed_rows: Sequence[tuple[float, Exchange]]) -> list[Exchange]:
    """Give a candidate's requests one row, and its equal answers another, as its pre-votes have already."""
    grouped = []
    for time, row in timed_rows:
        group = row.group
        if group is None and row.arrows:
            group = (_candidate(row), row.text, row.detail, row.deliveries)
        grouped.append((time, attrs.evolve(row, group=group)))
    return [row for _, row in fold_pre_votes(grouped)]


def _entry_rows(page: Messages, reports: Reports, room: int) -> list[Exchange]:
    """Return the exchanges of the entry's story or, if they do not fit, the first one of each step."""
    entry = entry_facts(int(page.index), reports) if page.index.isdecimal() else None
    if entry is None:
        return []
    steps = write_steps(entry, reports, [follower for follower, leader in page.replies if leader == entry.leader])
    steps = [step for step in steps if step.phase not in (Phase.WIN, Phase.NEW_TERM)]  # they are not about the entry
    rows = [*step.exchanges for step in steps]
    if len(rows) > room:
        rows = [*step.exchanges[:1] for step in steps]
    if not entry.is_committed and not entry.receivers:
        rows.insert(1, Exchange("no answer yet", f"to {APPEND_ENTRIES}", "warn"))
    return rows[:room]


def _repair_rows(reports: Reports) -> list[Exchange]:
    """Draw how the latest conflict ended. Only its leader's AppendEntries makes a follower discard entries."""
    truncations = truncations_in(reports.events)
    if not truncations:
        return []
    discard, truncation = truncations[-1]
    follower = discard.node
    leader = reports.leader_of(discard.term)
    earlier = (event for event in reports.events if event.node == follower and event.time <= discard.time)
    rows = []
    for event in (event for event in earlier if event.term == discard.term):
        if new_role(event) == RaftRole.FOLLOWER and reason_code(event) == ReasonCode.NEWER_TERM:
            rows.append(event_at(follower, f"{follower} adopts term {event.term}"))
        elif event_name(event) == EventName.APPEND_REFUSED:
            rows.append(messages(APPEND_ENTRIES, [Arrow(leader, follower)]))
            rows.append(messages("refused: the preceding entry does not match", [Arrow(follower, leader)], "bad"))
    index = truncation.after + 1
    discarded = ", ".join(text for _, _, text in truncation.entries)
    rows.append(messages(APPEND_ENTRIES, [Arrow(leader, follower)], detail=f"with another entry {index}"))
    rows.append(event_at(follower, f"{follower} discards its own:", "warn", discarded))
    return rows


def _snapshot_rows(reports: Reports) -> list[Exchange]:
    rows = []
    senders = {
        recipient(event): event.node for event in reports.events if event_name(event) == EventName.SNAPSHOT_BEGUN
    }
    for event in reports.events:
        name = event_name(event)
        if name == EventName.SNAPSHOT_TAKEN:
            rows.append(event_at(event.node, f"{event.node} takes a snapshot"))
        elif name == EventName.SNAPSHOT_INSTALLED and event.node in senders:
            arrow = Arrow(senders[event.node], event.node)
            rows.append(messages("InstallSnapshot", [arrow], detail=f"up to index {event.index}"))
            rows.append(event_at(event.node, f"{event.node} installs it", ink="good"))
    return rows
