"""Finds out who wrote, stored and committed a log entry.

No event reports a write. The evidence is each manager's log, its marks, the entries that it reported as discarded, and
the leader's list of the copies that it counted.
"""

import math
from collections.abc import Mapping, Sequence

import attrs

from swarmtui.console.model.log_cache import NO_COMMIT
from swarmtui.console.model.observations import MarkSeen
from swarmtui.console.stories.entry_marks import NOT_REMEMBERED, entry_marks
from swarmtui.console.stories.members import Members, members_at
from swarmtui.console.stories.reports import Reports
from swarmtui.explain.entries import truncations_in
from swarmtui.explain.event_fields import discarded_entries
from swarmtui.explain.explanation import natural_order
from swarmtui.objects.entry_contents import EntryContents, LoggedEntry
from swarmtui.objects.events import Event
from swarmtui.objects.no_effect import NoEffect


@attrs.frozen
class EntryFacts:
    """What is known about the entry that `leader` wrote at `index` in `term`. The times are those of marks."""

    index: int
    term: int
    text: str  # what was proposed, without its outcome
    contents: EntryContents
    write_count: int
    leader: str  # "" if it is not known
    members: Members | None  # at this index, if they are known
    appended_at: float
    may_be_older: bool  # than `appended_at`, by as long as the leader was paused
    committed_at: float
    is_committed: bool
    is_superseded: bool  # whether another entry is committed at its index
    has_effect: bool | None  # whether applying it changed anything, or None if that is not known
    no_effect: NoEffect | None  # why it did not, if that is known
    copies: Sequence[str]  # the managers that have or had it
    stored_by: Mapping[str, float]  # for each of them, a time at which it had the entry
    receivers: Sequence[str]  # the followers that can have got it only from `leader`
    committer: str  # the first leader that is known to have committed it, or ""
    counted: Sequence[str]  # the copies that it counted
    counted_term: int
    answered: Sequence[str]  # the followers whose answers `leader` counted, for this entry or a later one
    informed_at: Mapping[str, float]  # the followers that learned of the commit from `leader`
    applied_by: Sequence[str]
    discards: Sequence[Event]

    @property
    def voter_count(self) -> int:
        """The number of voters, or 0 if it is not known."""
        return len(self.members.voters) if self.members else 0

    @property
    def member_names(self) -> frozenset[str]:
        return frozenset((*self.members.voters, *self.members.learners) if self.members else ())

    def is_known_committed(self, name: str, moment: float) -> bool:
        """Whether this manager had reported the entry as committed by then."""
        if name == self.leader:
            return self.is_committed and self.committed_at <= moment
        return self.informed_at.get(name, math.inf) <= moment


def begins_term(index: int, term: int, reports: Reports) -> bool:
    """Whether the entry at this index and of this term is its leader's first."""
    entry = entries_at(index, reports).get(term)
    return entry is not None and entry.contents.begins_term


def entries_at(index: int, reports: Reports) -> dict[int, LoggedEntry]:
    """Return each entry that is or was at this index, by its term."""
    entries = [discarded_entries(truncation).get(index) for _, truncation in truncations_in(reports.events)]
    entries += [log.lines.get(index) for log in reports.log.nodes.values()]
    return {entry.term: entry for entry in entries if entry is not None}


def entry_facts(index: int, reports: Reports, term: int = 0) -> EntryFacts | None:
    """Return the facts, or None if nobody has reported the entry. The default is the committed or the newest one."""
    logs = reports.log.nodes
    entries = entries_at(index, reports)
    committed_entry = reports.log.committed_entry(index)
    committed_term = committed_entry.term if committed_entry else 0
    term = term or committed_term or max(entries, default=0)
    if term not in entries:
        return None
    leader = reports.leader_of(term)
    members = members_at(index, term, reports)
    holders = {name: log for name, log in logs.items() if index in log.lines and log.lines[index].term == term}
    discards = _discards(index, term, reports)
    copies = [*holders, *(event.node for event in discards)]
    rival_holders = {event.node for other in entries.keys() - {term} for event in _discards(index, other, reports)}
    without_rival = set(copies) - rival_holders
    dated = entry_marks(index, term, without_rival, reports)
    marks = dated.marks
    appended_at = dated.appended_at
    commit_times = _commit_times(index, marks)
    committed_at = commit_times.get(leader, appended_at)
    informed_at = {name: committed_at for name, log in holders.items() if log.term == term and log.commit >= index}
    informed_at |= commit_times
    informed_at.pop(leader, None)

    # A follower in a later leader's term may have got the entry from that leader.
    later_terms = [led_term for _, led_term, _ in reports.snapshot.leaders if led_term > term]
    receivers = [name for name, log in holders.items() if all(log.term < later for later in later_terms)]
    receivers += [event.node for event in discards if all(event.term <= later for later in later_terms)]
    receivers += [seen.node for seen in marks if seen.node in without_rival and _has_index(seen, index)]
    commits = {name: log.commits[index] for name, log in holders.items() if index in log.commits}
    committer = min(commits, key=lambda name: commits[name][2], default="")
    counted, _, counted_term = commits.get(committer, NO_COMMIT)
    if members is not None:  # a node that joined later has the entry too, but had no part in it
        names = {*members.voters, *members.learners}
        counted = tuple(name for name in counted if name in members.voters)  # the list also has learners
        copies = [name for name in copies if name in names]
        receivers = [name for name in receivers if name in names]
        informed_at = {name: moment for name, moment in informed_at.items() if name in names}
    applied_by = [node.name for node in reports.snapshot.managers if node.applied >= index]
    applied_by += [seen.node for seen in marks if seen.mark.applied >= index]  # it may be a worker by now
    stored_by = {name: _stored_by(name, index, term, marks, reports) for name in copies}
    line = reports.log.best_line(index, term)
    return EntryFacts(
        index=index,
        term=term,
        text=entries[term].proposed,
        contents=entries[term].contents,
        write_count=max((log.write_counts.get(index, 1) for log in holders.values()), default=1),
        leader=leader,
        members=members,
        appended_at=appended_at,
        may_be_older=dated.may_be_older,
        committed_at=committed_at,
        is_committed=term == committed_term or bool(counted or commit_times),
        is_superseded=committed_term not in (0, term),
        has_effect=line.with_effect if line and (line.with_effect or line.without_effect) else None,
        no_effect=line.no_effects[0] if line and line.no_effects and line.writes == 1 else None,
        copies=natural_order(copies),
        stored_by=stored_by,
        receivers=natural_order({*receivers, *informed_at} - {leader}),
        committer=committer,
        counted=natural_order(counted),
        counted_term=counted_term,
        answered=_answered(leader, index, term, reports),
        informed_at=informed_at,
        applied_by=natural_order(applied_by),
        discards=discards,
    )


def _discards(index: int, term: int, reports: Reports) -> list[Event]:
    discards = []
    for event, truncation in truncations_in(reports.events):
        if any((at, entry_term) == (index, term) for at, entry_term, _ in truncation.entries):
            discards.append(event)
    return discards


def _commit_times(index: int, marks: Sequence[MarkSeen]) -> dict[str, float]:
    """Return when each node first reported the entry as committed. One that has it in a snapshot is left out."""
    times: dict[str, float] = {}
    for seen in marks:
        if seen.mark.first <= index <= seen.mark.commit:
            times.setdefault(seen.node, seen.mark.time)
    return times


def _has_index(seen: MarkSeen, index: int) -> bool:
    return seen.mark.first <= index <= seen.mark.last


def _stored_by(name: str, index: int, term: int, marks: Sequence[MarkSeen], reports: Reports) -> float:
    """Return the first time at which a manager's log is known to have reached the index, without an older entry."""
    cleared_at = NOT_REMEMBERED
    for event, truncation in truncations_in(reports.events):
        if event.node == name and truncation.after < index <= truncation.last and event.term <= term:
            cleared_at = event.time
    times = (seen.mark.time for seen in marks if seen.node == name and seen.mark.last >= index)
    fallback = max(cleared_at, marks[-1].mark.time) if marks else cleared_at
    return next((time for time in times if time >= cleared_at), fallback)


def _answered(leader: str, index: int, term: int, reports: Reports) -> list[str]:
    log = reports.log.nodes.get(leader)
    names: set[str] = set()
    for holders, counted_index, counted_term in log.commits.values() if log else ():
        if counted_index >= index and counted_term == term:
            names.update(holders)
    return natural_order(names - {leader})
