"""Finds the members of the Raft cluster at an index of its log.

A change of the members is a log entry, and holds from that entry on. Managers also report it as an event. Both may be
gone by now, so the voters that leaders listed in their status are used as well.
"""

import attrs

from swarmtui.console.stories.reports import Reports
from swarmtui.explain.event_fields import discarded_entries
from swarmtui.objects import older_wording
from swarmtui.objects.entry_contents import LoggedEntry
from swarmtui.objects.events.data import EventName, RaftNote, Truncation, event_name

CONFIGURATION = "configuration"  # the kind of a log entry


@attrs.frozen
class Members:
    """The members at `index` in `term`. `is_change` means that the entry there made them the members."""

    term: int
    index: int
    voters: tuple[str, ...]
    learners: tuple[str, ...] = ()
    is_change: bool = False


def member_changes(reports: Reports) -> list[Members]:
    """Return the known changes of the members that have not been overwritten, oldest first."""
    changes: dict[int, Members] = {}
    for event in reports.events:
        note = RaftNote.from_event(event) if event_name(event) == EventName.MEMBERS else None
        if note is not None and note.configuration and note.since:
            voters, learners = older_wording.voters_and_learners(note.configuration)
            changes.setdefault(note.since, Members(event.term, note.since, voters, learners, is_change=True))
        elif truncation := Truncation.from_event(event):
            for index, entry in discarded_entries(truncation).items():
                if index in changes and changes[index] == _change(changes[index].term, index, entry):
                    del changes[index]
    for log in reports.log.nodes.values():
        for index, entry in log.lines.items():
            if entry.kind == CONFIGURATION and log.committed_entry(index):
                changes[index] = _change(entry.term, index, entry)
    return [changes[index] for index in sorted(changes)]


def members_at(index: int, term: int, reports: Reports) -> Members | None:
    """Return the members for the entry at this index and of this term, or None if they are not known."""
    known = member_changes(reports)
    for node in reports.snapshot.nodes:
        known += [Members(*report) for report in node.voters_as_leader]
    known.sort(key=lambda members: (members.term, members.index, not members.is_change))
    before = next((members for members in reversed(known) if members.index <= index and members.term <= term), None)
    after = next((members for members in known if members.index > index), None)
    if after is None:
        return before or Members(term, index, reports.snapshot.voters)
    if after.is_change:
        return before
    if before is None:
        return after
    # If the two differ, the change between them is at an unknown index.
    return before if set(before.voters) == set(after.voters) else None


def _change(term: int, index: int, entry: LoggedEntry) -> Members:
    return Members(term, index, entry.contents.voters, entry.contents.learners, is_change=True)
