"""Answers the questions that several readers ask of an event.

Events from older versions lack some fields, so `older_wording` reads their text.
"""

import msgspec

from swarmtui.objects import older_wording
from swarmtui.objects.entry_contents import LoggedEntry
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import (
    EventName,
    HostFault,
    Operands,
    RaftNote,
    RaftRole,
    Reason,
    RecordChange,
    Replacement,
    Truncation,
    Win,
    event_name,
    new_role,
    recorded_brief,
)
from swarmtui.objects.slots.restart_rule import ReplacementCause
from swarmtui.objects.states import TaskState, UpdateState

ENDS = frozenset(state.name.lower() for state in TaskState if state.is_terminal)  # as events name them
# The start of the text of each kind of event that older versions gave no name.
_OLDER_SUBTYPES = {
    (EventKind.HOST, "shutting down"): EventName.SHUTDOWN,
    (EventKind.RAFT, "members"): EventName.MEMBERS,
    (EventKind.RAFT, "snapshot"): EventName.SNAPSHOT_TAKEN,
}


def event_subtype(event: Event) -> str:
    """Return the event's `EventName`, also if its version gave it none, or else ""."""
    if name := event_name(event):
        return name
    for (kind, prefix), subtype in _OLDER_SUBTYPES.items():
        if event.kind == kind and event.text.startswith(prefix):
            return subtype
    return ""


def brief_text(event: Event) -> str:
    """Return the event's text for a narrow column."""
    return recorded_brief(event) or older_wording.abbreviate(event.text)


def new_availability(event: Event) -> str:
    """Return the availability that a node was given, or "" for any other event."""
    if event.kind != EventKind.NODE:
        return ""
    change = RecordChange.from_event(event)
    return change.availability if change and change.availability else older_wording.new_availability(event.text)


def new_update_state(event: Event) -> UpdateState | None:
    """Return the state that the leader gave a service's update, or None for any other event."""
    change = RecordChange.from_event(event) if event.kind == EventKind.SERVICE else None
    if change is None:
        return None
    word = change.update or older_wording.new_update_state(event.text)
    return next((state for state in UpdateState if state == word), None)


def change_without_table(change: Event) -> str:
    """Shorten `service web updated` to `web updated`."""
    return older_wording.without_table(change.text, change.kind)


def update_message(report: Event) -> str:
    """Return the brief message of the event that reports an update's state."""
    return older_wording.update_message(recorded_brief(report) or report.text)


def is_spec_change(event: Event) -> bool:
    """Whether the event reports that a service or a node's availability has changed. An update's progress is none."""
    change = RecordChange.from_event(event) if event.kind == EventKind.SERVICE else None
    if change is None:
        return bool(new_availability(event))
    return change.is_all_of(event) and new_update_state(event) is None


def is_replacement(event: Event, *causes: ReplacementCause) -> bool:
    """Whether the event is the leader's decision on a task that needs a replacement for one of these causes."""
    replacement = Replacement.from_event(event)
    return replacement is not None and any(replacement.cause == cause.value for cause in causes)


# ---- elections ----

PRE_VOTE_STARTS = (RaftRole.PRE_CANDIDATE, EventName.PRE_VOTE_ASKED_AGAIN)
PRE_VOTE_ANSWERS = (EventName.PRE_VOTE_GRANTED, EventName.PRE_VOTE_REFUSED)


def reason_in_text(event: Event) -> str:
    """Return the reason of an event that has no field for it."""
    return older_wording.event_reason(event.text)


def election_step(event: Event) -> str:
    """Return the node's new `RaftRole`, or else the `EventName` of what it did."""
    return new_role(event) or event_name(event)


def starts_pre_vote(event: Event) -> bool:
    return election_step(event) in PRE_VOTE_STARTS


def recipient(event: Event) -> str:
    """Return the node to which the event's node sent an answer or a snapshot, or ""."""
    note = RaftNote.from_event(event)
    return note.to if note else ""


def voter_of(answer: Event) -> str:
    """Return the node that granted or refused a vote. Both it and the candidate may report that."""
    note = RaftNote.from_event(answer)
    return note.by if note and note.by else answer.node


def candidate_of(answer: Event) -> str:
    """Return the node that asked for a vote."""
    return recipient(answer) or answer.node


def requested_term(answer: Event) -> int:
    """Return the term for which a vote was asked, or 0 if the answer does not say."""
    note = RaftNote.from_event(answer)
    return note.asked if note and note.asked else reason_operands(answer).asked


def winning_votes(event: Event) -> list[str]:
    """Return the nodes that elected the event's node, if the event names them."""
    win = Win.from_event(event)
    return win.votes if win else []


def voters_at_win(event: Event) -> list[str]:
    """Return all voters at the time of a win, if the event names them."""
    win = Win.from_event(event)
    return win.voters if win else []


def reason_operands(event: Event) -> Operands:
    """Return the operands of the event's reason. They have their defaults if they are missing or malformed."""
    reason = Reason.from_event(event)
    if reason is None or not reason.operands:
        return Operands()
    try:
        return msgspec.convert(reason.operands, Operands)
    except msgspec.ValidationError:
        return Operands()


# ---- faults ----


def partition_sides(partition: HostFault, text: str) -> list[set[str]]:
    """Return the names of the nodes on each side of a network partition. `text` is that of its event."""
    if partition.sides is None:
        return older_wording.partition_sides(text)
    return [set(side) for side in partition.sides]


def cut_directions(cut: HostFault, text: str) -> list[tuple[str, str]]:
    """Return each (source, target) between which a cut of two nodes drops messages. `text` is that of its event."""
    return older_wording.cut_directions(text) if cut.blocks is None else cut.blocks


def discarded_entries(truncation: Truncation) -> dict[int, LoggedEntry]:
    """Return the first few entries that a follower has discarded, by index."""
    contents = truncation.contents or [older_wording.entry_contents(text) for _, _, text in truncation.entries]
    pairs = zip(truncation.entries, contents, strict=False)
    return {index: LoggedEntry(term, "", text, fields) for (index, term, text), fields in pairs}
