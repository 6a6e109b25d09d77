"""Finds when a log entry was appended, and the marks that follow.

That is usually the time of the leader's first mark with the entry. But a leader that is paused just after a write sends
that mark only once it is resumed, and one that is killed never does.
"""

from collections.abc import Collection, Sequence

import attrs

from swarmtui.console.model.observations import MarkSeen
from swarmtui.console.stories.leader_steps import JUST_BEFORE_S
from swarmtui.console.stories.reports import Reports
from swarmtui.explain.faults import REPORT_DELAY_S, blocking_fault, is_fault_or_repair
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RaftRole, new_role

NOT_REMEMBERED = 0.0  # the time of something that is older than the history


@attrs.frozen
class EntryMarks:
    """The marks of an entry's term from `appended_at` on."""

    appended_at: float = NOT_REMEMBERED
    marks: Sequence[MarkSeen] = ()
    may_be_older: bool = False  # the leader had just been resumed, and may have appended it before its pause


def entry_marks(index: int, term: int, holders: Collection[str], reports: Reports) -> EntryMarks:
    """`holders` are the managers that have had this entry, and no other at its index."""
    known = [seen for seen in reports.marks_since(term, index) if seen.mark.time <= reports.snapshot.now]
    if not known:
        return EntryMarks()
    before, *marks = known
    first = next((seen for seen in marks if seen.mark.raft_role == RaftRole.LEADER), None)
    as_reported = EntryMarks(first.mark.time, marks[marks.index(first) :]) if first else EntryMarks()
    halt = _halt_between(before, first, term, reports)
    if halt is None:
        return as_reported

    stored_times = (seen.mark.time for seen in marks if seen.node in holders and seen.mark.last >= index)
    was_stored = any(_lasts_until(halt, before.node, time, reports) for time in stored_times)
    was_committed = first is not None and first.mark.commit >= index  # that takes longer than a mark
    if not was_stored and not was_committed:
        return attrs.evolve(as_reported, may_be_older=first is not None)
    appended_at = halt.time - JUST_BEFORE_S
    dated = [_at(appended_at, first)] if first else []
    dated += [seen for seen in marks if seen is not first and seen.mark.last >= index]
    return EntryMarks(appended_at, dated)


def _halt_between(before: MarkSeen, first: MarkSeen | None, term: int, reports: Reports) -> Event | None:
    """Return the fault that halted the leader after its last mark without the entry, and until its first with it."""
    leader = before.node
    until = first.mark.time if first else _led_until(leader, term, reports)
    faults = (event for event in reports.events if before.mark.time <= event.time < until and is_fault_or_repair(event))
    halt = next((fault for fault in faults if blocking_fault(leader, leader, fault.time, [fault])), None)
    if halt is None or first is None:
        return halt
    return halt if _lasts_until(halt, leader, until - REPORT_DELAY_S, reports) else None


def _led_until(leader: str, term: int, reports: Reports) -> float:
    """Return when the leader of `term` stepped down, or else the present. A later halt has cost none of its marks."""
    events = (event for event in reports.events if event.node == leader and event.term >= term)
    return next((event.time for event in events if new_role(event) == RaftRole.FOLLOWER), reports.snapshot.now)


def _lasts_until(halt: Event, leader: str, moment: float, reports: Reports) -> bool:
    fault = blocking_fault(leader, leader, max(moment, halt.time), reports.events)
    return fault is not None and fault.event == halt


def _at(moment: float, seen: MarkSeen) -> MarkSeen:
    return attrs.evolve(seen, mark=attrs.evolve(seen.mark, time=moment))
