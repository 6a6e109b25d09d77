"""Orders events so that a cause comes before its effect, for every story and explanation.

A node stamps an event after it has acted, so another node can receive its message, act on it and stamp that first.
A timestamp is never too early. So a cause that is stamped too late moves to just before its effect, together with what
led to it, and all other events keep their times.

Nodes report decisions, not messages. An event is therefore linked to its cause by what it proves its node to have
received: a vote proves a request, a win proves its votes, and a task's record proves its node's report.
"""

import enum
import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

import attrs

from swarmtui.explain.event_fields import (
    ENDS,
    PRE_VOTE_ANSWERS,
    election_step,
    is_replacement,
    reason_operands,
    recipient,
    requested_term,
    starts_pre_vote,
    voter_of,
    voters_at_win,
    winning_votes,
)
from swarmtui.explain.faults import REPORT_DELAY_S
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    RaftNote,
    RaftRole,
    ReasonCode,
    TaskUpdate,
    Truncation,
    event_name,
    new_role,
    reason_code,
    recorded_state,
    reported_state,
)
from swarmtui.objects.membership import majority
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import TaskState

STAMP_DELAY_MAX_S = 1.0  # an event that is stamped this long after another is not its cause
BURST_S = 0.1  # a voter's answers that are this close together count as one
SAME_REFUSAL_S = 0.1  # a voter and an asker that report a refusal this close together mean the same one
MESSAGE_S = 1e-6  # how long before its effect a cause is placed

ASSIGNED = TaskState.ASSIGNED.name.lower()
RUNNING = TaskState.RUNNING.name.lower()
SHUTDOWN = TaskState.SHUTDOWN.name.lower()
REFUSALS = (EventName.VOTE_REFUSED, EventName.PRE_VOTE_REFUSED)


class Topic(enum.Enum):
    """What a message is about. The comments name the values that follow it in a `Message`."""

    TERM = enum.auto()  # the sender, and the term that it has entered
    VOTE_REQUEST = enum.auto()  # the candidate
    VOTE = enum.auto()  # the voter and the term
    REFUSAL = enum.auto()  # the voter, the candidate and the event's name
    LEADERSHIP = enum.auto()  # the term
    TRANSFER = enum.auto()  # its target
    SNAPSHOT = enum.auto()  # its receiver
    ASSIGNMENT = enum.auto()  # the task
    STOP = enum.auto()  # the task
    STATUS = enum.auto()  # the task and its state


Message = tuple[Topic | str | int, ...]
Link = tuple[int, int]
"""The positions of a cause and of its effect."""


def in_causal_order(events: Iterable[Event]) -> list[Event]:
    """Return the events oldest first, with the times of late causes corrected. Doing that twice changes nothing."""
    by_time = sorted(events, key=lambda event: event.time)
    named = list(_message_links(by_time))
    links = [*named, *_pre_vote_links(by_time, named), *_update_links(by_time)]
    if all(cause < effect for cause, effect in links):
        return by_time
    causes: defaultdict[int, list[int]] = defaultdict(list)
    for cause, effect in (*_node_links(by_time), *links):
        if by_time[cause].time - by_time[effect].time < STAMP_DELAY_MAX_S:
            causes[effect].append(cause)
    ordered: list[Event] = []
    placed: set[int] = set()
    for position, event in enumerate(by_time):
        if position in placed:
            continue
        late = _place_causes(position, causes, placed)
        earliest = ordered[-1].time if ordered else -math.inf
        for number, cause in enumerate(late):
            time = max(earliest, event.time - (len(late) - number) * MESSAGE_S)
            ordered.append(attrs.evolve(by_time[cause], time=time))
        ordered.append(event)
    return ordered


def is_same_event(event: Event, other: Event) -> bool:
    """Whether these are one event, although `in_causal_order` may have corrected the time of either."""
    is_near = abs(event.time - other.time) < STAMP_DELAY_MAX_S
    return is_near and attrs.evolve(event, time=other.time) == other


def _place_causes(effect: int, causes: Mapping[int, Sequence[int]], placed: set[int]) -> list[int]:
    """Mark an event as placed, and return the causes that had no place yet, each after its own causes."""
    late = []
    placed.add(effect)
    path = [effect]
    while path:
        cause = min((cause for cause in causes.get(path[-1], ()) if cause not in placed), default=None)
        if cause is None:
            late.append(path.pop())
        else:
            placed.add(cause)
            path.append(cause)
    return late[:-1]


def _node_links(events: Sequence[Event]) -> Iterator[Link]:
    """Link each event to the one before it on its node."""
    latest: dict[str, int] = {}
    for position, event in enumerate(events):
        if event.node in latest:
            yield latest[event.node], position
        latest[event.node] = position


# ---- messages that an event names ----


def _message_links(events: Sequence[Event]) -> Iterator[Link]:
    """Link each message that an event has received to the first event of about that time that has sent it."""
    senders: defaultdict[Message, list[int]] = defaultdict(list)
    for position, event in enumerate(events):
        for message in _sent(event):
            if message[0] is Topic.STOP:  # a task that is replaced again has outlived the earlier decision
                senders[message].clear()
            senders[message].append(position)
    for position, event in enumerate(events):
        for message in _received(event):
            positions = senders.get(message, ())
            first = bisect_left(positions, event.time - STAMP_DELAY_MAX_S, key=lambda sender: events[sender].time)
            if first == len(positions):
                continue
            if message[0] is Topic.VOTE_REQUEST and first and events[positions[first - 1]].term > event.term:
                continue  # a voter that was paused is still refusing the requests of an older candidacy
            sender = positions[first]
            yield sender, position
            if message[0] is Topic.REFUSAL and abs(events[sender].time - event.time) < SAME_REFUSAL_S:
                del senders[message][first]  # it arrives only once, and the next pre-vote gets one just like it


def _sent(event: Event) -> Iterator[Message]:
    if event.kind == EventKind.TASK:
        yield from _sent_about_task(event)
        return
    step = election_step(event)
    if step == RaftRole.CANDIDATE or (new_role(event) and reason_code(event) == ReasonCode.NEWER_TERM):
        yield Topic.TERM, event.node, event.term
    if step == RaftRole.CANDIDATE:
        yield Topic.VOTE_REQUEST, event.node
    elif step == RaftRole.LEADER:
        yield Topic.LEADERSHIP, event.term
    elif step == EventName.VOTE_GRANTED:
        yield Topic.VOTE, event.node, event.term
    elif step in REFUSALS and recipient(event):
        yield Topic.REFUSAL, event.node, recipient(event), step
    elif step == EventName.SNAPSHOT_BEGUN:
        yield Topic.SNAPSHOT, recipient(event)
    elif step == EventName.TRANSFER_BEGUN and (note := RaftNote.from_event(event)):
        yield Topic.TRANSFER, note.target


def _sent_about_task(event: Event) -> Iterator[Message]:
    if state := reported_state(event):
        yield Topic.STATUS, event.object, state
    elif recorded_state(event) == ASSIGNED:
        yield Topic.ASSIGNMENT, event.object
    elif update := TaskUpdate.from_event(event):
        yield Topic.STOP, update.replaces
    elif is_replacement(event, ReplacementCause.DRAINED):
        yield Topic.STOP, event.object


def _received(event: Event) -> Iterator[Message]:
    if event.kind == EventKind.TASK:
        yield from _received_about_task(event)
        return
    step = election_step(event)
    reason = reason_code(event) if new_role(event) else ""
    if step == RaftRole.LEADER:
        yield from ((Topic.VOTE, voter, event.term) for voter in winning_votes(event))
    elif reason == ReasonCode.NEWER_TERM:
        yield Topic.TERM, reason_operands(event).of, event.term
    elif reason == ReasonCode.LEADER_HEARD or Truncation.from_event(event):
        yield Topic.LEADERSHIP, event.term
    elif reason == ReasonCode.TRANSFER_ASKED:
        yield Topic.TRANSFER, event.node
    elif step == EventName.VOTE_GRANTED:
        yield Topic.TERM, recipient(event), event.term
    elif step in REFUSALS and not recipient(event):
        yield Topic.REFUSAL, voter_of(event), event.node, step
    elif step == EventName.VOTE_REFUSED:
        yield Topic.VOTE_REQUEST, recipient(event)
    elif step in (EventName.SNAPSHOT_RECEIVED, EventName.SNAPSHOT_INSTALLED):
        yield Topic.SNAPSHOT, event.node


def _received_about_task(event: Event) -> Iterator[Message]:
    if state := recorded_state(event):
        yield Topic.STATUS, event.object, state
    elif state := reported_state(event):
        yield Topic.ASSIGNMENT, event.object
        if state == SHUTDOWN:
            yield Topic.STOP, event.object


# ---- pre-votes, which are repeated in one term, and whose winner does not name its answers ----


def _pre_vote_links(events: Sequence[Event], named: Sequence[Link]) -> Iterator[Link]:
    """`named` are the links of the other messages. An asker that reports a refusal has asked before that."""
    first_effects = dict(reversed(named))
    own: defaultdict[str, list[int]] = defaultdict(list)  # each node's requests and changes of role
    answers: defaultdict[str, list[int]] = defaultdict(list)  # by the node that asked
    wins = []
    for position, event in enumerate(events):
        if event.kind != EventKind.ELECTION:
            continue
        if new_role(event) or starts_pre_vote(event):
            own[event.node].append(position)
        elif event_name(event) in PRE_VOTE_ANSWERS:
            answers[recipient(event)].append(position)
        if new_role(event) == RaftRole.LEADER and voters_at_win(event):
            wins.append(event)
    for node, positions in own.items():
        for request, answer in _request_links(positions, answers[node], events):
            if request < first_effects.get(answer, math.inf):
                yield request, answer
        for request, candidacy in pairwise(positions):
            if starts_pre_vote(events[request]) and new_role(events[candidacy]) == RaftRole.CANDIDATE:
                grants = _deciding_grants(events[request], events[candidacy], answers[node], events, wins)
                yield from ((grant, candidacy) for grant in grants)


def _request_links(own: Sequence[int], answers: Sequence[int], events: Sequence[Event]) -> Iterator[Link]:
    """Link each answer to the latest request that its voter has not answered yet, or else to the next one."""
    requests = [position for position in own if starts_pre_vote(events[position])]
    answered: set[tuple[str, int]] = set()
    answered_at: dict[str, float] = {}  # by voter
    for position in answers:
        answer = events[position]
        is_in_burst = answer.time - answered_at.get(answer.node, -math.inf) < BURST_S
        answered_at[answer.node] = answer.time
        if is_in_burst:  # a voter that was paused answers all the old requests at once
            continue
        following = bisect_left(requests, position)
        for request in requests[max(0, following - 1) : following + 1]:
            is_open = (answer.node, request) not in answered and requested_term(answer) in (0, events[request].term + 1)
            is_recent = abs(answer.time - events[request].time) < REPORT_DELAY_S
            is_running = request < position and own[bisect_left(own, position) - 1] == request
            if is_open and (is_recent or is_running):
                answered.add((answer.node, request))
                yield request, position
                break


def _deciding_grants(
    request: Event, candidacy: Event, answers: Sequence[int], events: Sequence[Event], wins: Sequence[Event]
) -> list[int]:
    """Return the first grants that make a majority with the candidate's own. The nearest win names the voters."""
    if reason_code(candidacy) == ReasonCode.TRANSFER_ASKED:
        return []
    win = min(wins, key=lambda win: abs(win.time - candidacy.time), default=None)
    needed = majority(len(voters_at_win(win))) - 1 if win else 1
    first = bisect_left(answers, request.time - REPORT_DELAY_S, key=lambda position: events[position].time)
    by_voter: dict[str, int] = {}
    for position in answers[first:]:
        answer = events[position]
        if len(by_voter) == needed or answer.time > candidacy.time + STAMP_DELAY_MAX_S:
            break
        if event_name(answer) == EventName.PRE_VOTE_GRANTED and requested_term(answer) in (0, candidacy.term):
            by_voter.setdefault(answer.node, position)
    return list(by_voter.values())


# ---- updates ----


def _update_links(events: Sequence[Event]) -> Iterator[Link]:
    """Order a slot's stop and start as the log does. The leader asks for the second once it has recorded the first."""
    reports: dict[tuple[str, str], int] = {}  # the position of each, by the task and its state
    indexes: dict[tuple[str, str], int] = {}  # the log index of each record
    slots = []
    for position, event in enumerate(events):
        if state := reported_state(event):
            reports.setdefault((event.object, state), position)
        elif state := recorded_state(event):
            indexes.setdefault((event.object, state), event.index)
            if state in ENDS:  # a task that ends at once is never recorded as running
                indexes.setdefault((event.object, RUNNING), event.index)
        elif update := TaskUpdate.from_event(event):
            slots.append(((update.replaces, SHUTDOWN), (event.object, RUNNING)))
    for changes in slots:
        first, second = sorted(changes, key=lambda change: indexes.get(change, math.inf))
        is_known = first in indexes and indexes[first] != indexes.get(second)
        if is_known and first in reports and second in reports:
            yield reports[first], reports[second]
