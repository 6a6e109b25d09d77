"""Tells how a log entry spread, in the order that Raft forces: appended, sent, stored, committed, applied.

A follower that the leader did not count may have stored the entry before or after the commit, so its copy is unknown
until it has learned of the commit. One that never got it has no arrow, because a leader holds entries back from a
follower that does not answer.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from swarmtui.console.drawing.ink import Span
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, messages
from swarmtui.console.stories.entry_facts import EntryFacts
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import EntryCopies, Phase, Scene, Step
from swarmtui.explain.elections import find_win
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import why_unreachable
from swarmtui.objects.membership import majority

APPEND_ENTRIES = "AppendEntries"
STORED = "stored"


def write_steps(entry: EntryFacts, reports: Reports, replied: Sequence[str] = ()) -> list[Step]:
    """Return the entry's steps. `replied` are the followers that are known to have answered before any commit."""
    return _Narrator(entry, reports).tell(replied)


def share(count: int, voter_count: int) -> str:
    """Return `3 of 5`, or `3` if the number of voters is not known."""
    return f"{count} of {voter_count}" if voter_count else str(count)


class _Narrator:
    """Adds one step after another, and keeps track of what the cards show."""

    def __init__(self, entry: EntryFacts, reports: Reports) -> None:
        self._entry = entry
        self._reports = reports
        self._leader = entry.leader
        self._followers = [node.name for node in reports.snapshot.managers if node.name != entry.leader]
        self._moment = entry.appended_at
        self._states = dict.fromkeys(self._followers, EntryState.MISSING)
        self._notes: dict[str, Span] = dict.fromkeys([entry.leader, *self._followers], ("", ""))
        self._steps: list[Step] = []

    def tell(self, replied: Sequence[str]) -> list[Step]:
        entry = self._entry
        if not entry.leader:
            self._tell_unknown_origin()
            return self._steps
        self._append()
        if entry.counted and entry.counted_term == entry.term:
            counted = [name for name in entry.counted if name != entry.leader]
            self._moment = entry.committed_at
            self._send(counted)
            self._answer(counted)
            self._commit()
            self._apply()
        elif entry.is_committed:
            self._send(entry.receivers)
            self._commit_without_count()
        else:
            self._send(entry.receivers)
            self._answer([name for name in entry.receivers if name in replied])
            self._wait_for_majority()
            self._overwrite()
        return self._steps

    def _add(self, phase: Phase, text: str, why: str, *exchanges: Exchange) -> None:
        entry = self._entry
        scene = Scene(dict(self._notes), EntryCopies(entry.index, entry.term, entry.text, dict(self._states)))
        drawn = tuple(exchange for exchange in exchanges if exchange.participants)
        self._steps.append(Step(phase, text, self._moment, drawn, why, scene, is_timed=False))

    def _mark(self, names: Iterable[str], state: EntryState, note: str = "", ink: str = "") -> None:
        for name in names:
            self._states[name] = state
            self._notes[name] = note, ink

    def _absent_followers(self) -> dict[str, str]:
        """Return the followers that a fault keeps from the leader at this point, each with the reason."""
        events = [event for event in self._reports.events if event.time <= self._moment]
        reasons = {name: why_unreachable(name, self._leader, self._moment, events) for name in self._followers}
        return {name: reason for name, reason in reasons.items() if reason}

    def _tell_unknown_origin(self) -> None:
        entry = self._entry
        self._mark(self._followers, EntryState.UNKNOWN)
        self._mark(entry.copies, EntryState.COMMITTED if entry.is_committed else EntryState.UNCOMMITTED)
        why = f"The leader of term {entry.term} wrote it. No report says any more who that was."
        stored = Exchange(STORED, nodes=tuple(entry.copies))
        self._add(Phase.END, f"entry {entry.index} reached {join_names(entry.copies)}", why, stored)

    def _append(self) -> None:
        entry = self._entry
        self._mark([self._leader], EntryState.UNCOMMITTED, "appended")
        text = f"the leader {self._leader} appended entry {entry.index} to its log: {entry.text}"
        why = "The leader and its followers, the managers, each keep a log of changes. This one is not safe yet."
        self._add(Phase.APPEND, text, why, event_at(self._leader, entry.text, "strong"))

    def _send(self, receivers: Sequence[str]) -> None:
        entry = self._entry
        absent = {name: reason for name, reason in self._absent_followers().items() if name not in receivers}
        unsure = [name for name in entry.receivers if name not in receivers and name not in absent]
        arrows = [Arrow(self._leader, name) for name in receivers]
        arrows += [Arrow(self._leader, name, Delivery.UNKNOWN) for name in unsure]
        self._mark((name for name in self._followers if not self._is_known_to_lack(name)), EntryState.UNKNOWN)
        self._mark(receivers, EntryState.UNCOMMITTED, STORED)
        self._notes |= dict.fromkeys(absent, ("no contact", "bad"))
        if not self._followers:
            return
        text = f"{self._leader} sent the entry to its followers; {join_names(receivers)} stored it on disk"
        if not receivers:
            text = f"no follower is known to have got the entry from {self._leader}"
        notes = [f"Whether it had reached {join_names(unsure)} by then is not known."] if unsure else []
        for reason in dict.fromkeys(absent.values()):
            names = [name for name in absent if absent[name] == reason]
            notes.append(f"{join_names(names)} {'was' if len(names) == 1 else 'were'} {reason}.")
        stored = Exchange(STORED, nodes=tuple(receivers))
        self._add(Phase.REPLICATE, text, " ".join(notes), messages(APPEND_ENTRIES, arrows, "key"), stored)

    def _is_known_to_lack(self, name: str) -> bool:
        """Whether the follower's log still ends before the entry. One that is silent may have more than it reported."""
        node = self._reports.snapshot.node(name)
        return node is not None and node.condition.is_responding and node.last < self._entry.index

    def _answer(self, followers: Sequence[str]) -> None:
        if not followers:
            return
        entry = self._entry
        copies = share(len(entry.counted) or len(followers) + 1, entry.voter_count)
        self._notes[self._leader] = f"on {copies}", "strong"
        self._mark(followers, EntryState.UNCOMMITTED, "✓ counted", "good")
        why = f"With its own copy, {self._leader} now knew the entry to be on {copies} managers."
        if entry.counted and self._leader not in entry.counted:
            why = f"That made {copies} managers, even before {self._leader}'s own disk had finished."
        answers = messages(STORED, (Arrow(name, self._leader) for name in followers), "good")
        self._add(Phase.REPLICATE, f"{join_names(followers)} told {self._leader} that it is stored", why, answers)

    def _commit(self) -> None:
        entry = self._entry
        copies = share(len(entry.counted), entry.voter_count)
        self._mark([self._leader], EntryState.COMMITTED, "committed", "good")
        text = f"now the entry is safe: {join_names(entry.counted)} had it, so {self._leader} committed it"
        rule = "Any later leader needs a vote from one of them, and gets it only if it has the entry."
        why = f"{copies} is a majority. {rule}" if entry.voter_count else f"They included a majority. {rule}"
        self._add(Phase.COMMIT, text, why, event_at(self._leader, "committed:", "leader", copies, "◆"))

    def _apply(self) -> None:
        entry = self._entry
        if self._leader in entry.applied_by:
            self._mark([self._leader], EntryState.COMMITTED, "applied", "good")
            why = "To apply an entry is to carry it out. Only then does a client get its answer."
            if entry.is_without_effect:
                why = "It changed nothing: it was a duplicate, or its condition did not hold."
            applied = event_at(self._leader, "applied", "good", glyph="✓")
            self._add(Phase.APPLY, f"{self._leader} applied the entry: {entry.text}", why, applied)
        absent = self._absent_followers()
        if prompt := natural_order(name for name in entry.informed_at if name not in absent):
            self._inform(prompt, f"{self._leader} told {join_names(prompt)} that the entry is committed")
        if late := natural_order(name for name in entry.informed_at if name in absent):
            self._moment = max(self._moment, *(entry.informed_at[name] for name in late))
            self._inform(late, f"later, {join_names(late)} caught up")

    def _inform(self, followers: Sequence[str], text: str) -> None:
        appliers = tuple(name for name in followers if name in self._entry.applied_by)
        self._mark(followers, EntryState.COMMITTED, "committed", "good")
        self._mark(appliers, EntryState.COMMITTED, "applied", "good")
        why = (
            "A later AppendEntries carries that news. All managers apply the same entries, and so have the same state."
        )
        news = messages("committed", (Arrow(self._leader, name) for name in followers), "key")
        self._add(Phase.APPLY, text, why, news, Exchange("applied", ink="good", nodes=appliers, glyph="✓"))

    def _commit_without_count(self) -> None:
        entry = self._entry
        logs = self._reports.log.nodes
        aware = tuple(name for name in entry.copies if name in logs and logs[name].commit >= entry.index)
        text = f"entry {entry.index} was committed, so a majority had stored it"
        why = "Which majority is not known: a leader keeps that only in memory."
        if entry.counted_term:
            self._advance_to_term(entry.counted_term)
            self._mark(entry.counted, EntryState.UNCOMMITTED, STORED)
            aware = (entry.committer,)
            text = f"{entry.committer} committed it as the leader of term {entry.counted_term}"
            why = f"It did so with an entry of its own term, once {join_names(entry.counted)} had both."
        self._mark(aware, EntryState.COMMITTED, "committed", "good")
        self._add(Phase.COMMIT, text, why, Exchange("committed", ink="leader", nodes=aware, glyph="◆"))

    def _advance_to_term(self, term: int) -> None:
        if win := find_win(self._reports.events, term):
            self._moment = max(self._moment, win.time)

    def _wait_for_majority(self) -> None:
        entry = self._entry
        copies = share(len({self._leader, *entry.copies}), entry.voter_count)
        needed = str(majority(entry.voter_count)) if entry.voter_count else "a majority"
        self._notes[self._leader] = f"on {copies}", "warn"
        text = f"the entry is not committed: it is known to be on {copies} managers"
        why = f"It waits until the leader has heard of {needed}. Until then it has no effect, and may be overwritten."
        self._add(Phase.WAITING, text, why, event_at(self._leader, f"on {copies}, needs {needed}", "warn", glyph="◐"))

    def _overwrite(self) -> None:
        entry = self._entry
        why = "It was never committed, so no client was told that it had succeeded."
        for term in sorted({event.term for event in entry.discards}):
            discards = [event for event in entry.discards if event.term == term]
            names = tuple(natural_order(event.node for event in discards))
            successor = self._reports.leader_of(term)
            self._moment = max(self._moment, discards[-1].time)
            self._mark(names, EntryState.MISSING, "discarded", "bad")
            text = f"the leader of term {term} had another log, so {join_names(names)} discarded the entry"
            repair = messages(APPEND_ENTRIES, (Arrow(successor, name) for name in names if successor), "key")
            discarded = Exchange("discarded", ink="bad", nodes=names, glyph="✗")
            self._add(Phase.REPAIR, text, why, repair, discarded)
        remaining = tuple(name for name in entry.copies if all(event.node != name for event in entry.discards))
        if entry.is_superseded and remaining:
            self._moment = self._reports.snapshot.now
            self._mark(remaining, EntryState.CONFLICTING, "conflicts", "bad")
            text = f"another leader has committed a different entry {entry.index}"
            why = f"This one will be overwritten once the leader reaches {join_names(remaining)}. {why}"
            self._add(Phase.REPAIR, text, why, Exchange("conflicts", ink="bad", nodes=remaining, glyph="!"))
