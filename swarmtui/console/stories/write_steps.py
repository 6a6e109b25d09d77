"""Tells how a log entry spread, in the order that Raft forces: appended, sent, stored, committed, applied.

A follower that the leader did not count may have stored the entry before or after the commit. All that is certain is
that the leader had no answer from it yet. One that never got the entry has no arrow, because a leader holds entries
back from a follower that does not answer.

Each manager's box is its own log at the entry's index, so it shows a rival if it has one: an entry of another term.
"""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence

import attrs

from swarmtui.console.drawing.ink import Span
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.exchange import Arrow, Delivery, Exchange, event_at, messages
from swarmtui.console.stories.entry_facts import EntryFacts, begins_term, entries_at, entry_facts
from swarmtui.console.stories.entry_marks import NOT_REMEMBERED
from swarmtui.console.stories.fault_steps import ends_fault, fault_step, same_command
from swarmtui.console.stories.leader_steps import election_in_one_step, new_term_steps
from swarmtui.console.stories.outcomes import outcome_of
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.roles import leading
from swarmtui.console.stories.story import Copy, EntryCopies, Phase, Role, Scene, Step
from swarmtui.explain.elections import find_win
from swarmtui.explain.explanation import join_names, natural_order
from swarmtui.explain.faults import REPORT_DELAY_S, blocking_fault, fault_between, is_fault_or_repair
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import Truncation
from swarmtui.objects.membership import majority

APPEND_ENTRIES = "AppendEntries"
STORED = "stored"
SAME_REPAIR_S = 0.1  # followers that discard an entry this close together share their steps
WITHOUT_COPY = (EntryState.MISSING, EntryState.UNKNOWN, EntryState.UNANSWERED)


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
        members = entry.member_names or {node.name for node in reports.snapshot.managers}
        self._followers = natural_order(members - {entry.leader})
        other_terms = sorted(entries_at(entry.index, reports).keys() - {entry.term})
        self._rivals = list(filter(None, (entry_facts(entry.index, reports, term) for term in other_terms)))
        self._moment = entry.appended_at
        self._states = dict.fromkeys(self._followers, EntryState.MISSING)
        self._notes: dict[str, Span] = dict.fromkeys([entry.leader, *self._followers], ("", ""))
        self._applied_by: set[str] = set()
        self._steps: list[Step] = []

    def tell(self, replied: Sequence[str]) -> list[Step]:
        entry = self._entry
        if not entry.leader:
            self._tell_unknown_origin()
            self._apply_uncounted()
            return self._steps
        self._append()
        if entry.counted and entry.counted_term == entry.term:
            counted = [name for name in entry.counted if name != entry.leader]
            self._moment = entry.committed_at
            self._send(counted, EntryState.UNANSWERED)
            self._answer(counted)
            self._commit()
            self._store_uncounted()
            self._apply()
        elif entry.counted_term:
            self._send_uncounted()
            self._commit_in_later_term()
            self._apply_uncounted()
        elif entry.is_committed:
            self._commit_without_count()
            self._apply_uncounted()
        else:
            self._send_uncounted()
            self._answer([name for name in entry.receivers if name in replied])
            self._wait_for_majority()
            self._election()
            self._conflict()
            for discards in _by_repair(entry.discards):
                self._overwrite(discards)
        return self._steps

    def _add(
        self, phase: Phase, text: str, why: str, *exchanges: Exchange, roles: Mapping[str, Role] | None = None
    ) -> None:
        drawn = tuple(exchange for exchange in exchanges if exchange.participants or phase is Phase.HEAL)
        self._steps.append(
            Step(phase, text, self._moment, drawn, why, self._scene(), is_timed=False, roles=roles or {})
        )

    def _scene(self) -> Scene:
        entry = self._entry
        states = dict(self._states)
        rivals = {}
        for rival in self._rivals:
            for name in rival.copies:
                if self._states.get(name) in WITHOUT_COPY and self._has_rival(name, rival):
                    is_committed = rival.is_known_committed(name, self._moment)
                    state = EntryState.COMMITTED if is_committed else EntryState.UNCOMMITTED
                    rivals[name] = Copy(state, rival.term, rival.text, rival.contents)
                elif states.get(name) is EntryState.MISSING and self._may_have_unreported(name, rival):
                    states[name] = EntryState.UNKNOWN
        applied_by = frozenset(self._applied_by)
        copies = EntryCopies(entry.index, entry.term, entry.text, states, rivals, entry.contents, applied_by)
        return Scene(dict(self._notes), copies)

    def _has_rival(self, name: str, rival: EntryFacts) -> bool:
        """Whether the manager has this other entry at this point."""
        if self._moment == NOT_REMEMBERED and rival.term > self._entry.term:
            return False
        discard = next((event for event in rival.discards if event.node == name), None)
        if discard is None or self._moment < discard.time:
            return rival.stored_by[name] <= self._moment
        # The leader's mark can be later than the discard that its entry caused.
        is_caused = discard.term == self._entry.term and _first_discarded(discard) == rival.index
        return is_caused and not self._steps

    def _may_have_unreported(self, name: str, rival: EntryFacts) -> bool:
        """Whether the manager was halted just after the other entry was sent, so that it reported its copy late."""
        halt = blocking_fault(name, name, rival.appended_at + REPORT_DELAY_S, self._reports.events)
        is_halted_after = halt is not None and halt.event.time >= rival.appended_at
        return is_halted_after and rival.appended_at <= self._moment < rival.stored_by[name]

    def _mark(self, names: Iterable[str], state: EntryState, note: str = "", ink: str = "") -> None:
        for name in names:
            self._states[name] = state
            self._notes[name] = note, ink

    def _mark_applied(self, names: Iterable[str]) -> None:
        """Change the chips of those managers that are known to have applied the entry."""
        self._applied_by.update(name for name in names if name in self._entry.applied_by)

    def _absent_followers(self) -> dict[str, str]:
        """Return the followers that a fault keeps from the leader at this point.

        Each has the state of its process, such as `killed`, or "" if it is only cut off.
        """
        events = [event for event in self._reports.events if event.time <= self._moment]
        faults = {name: fault_between(name, self._leader, self._moment, events) for name in self._followers}
        return {
            name: fault.traits.power_state
            for name, fault in faults.items()
            if fault is not None and not self._was_informed_before(name, fault.event)
        }

    def _was_informed_before(self, name: str, fault: Event) -> bool:
        """Whether the follower knew of the commit when the fault began, although its mark is later."""
        informed_at = self._entry.informed_at.get(name)
        if informed_at is None or fault.time < self._entry.committed_at - REPORT_DELAY_S:
            return False
        return blocking_fault(self._leader, name, max(informed_at, fault.time), self._reports.events) is not None

    def _tell_unknown_origin(self) -> None:
        entry = self._entry
        self._mark(self._followers, EntryState.UNKNOWN)
        self._mark(entry.copies, EntryState.COMMITTED if entry.is_committed else EntryState.UNCOMMITTED)
        why = f"The leader of term {entry.term} wrote it. It is no longer known who that was."
        stored = Exchange(STORED, nodes=tuple(entry.copies))
        self._add(Phase.END, f"entry {entry.index} reached {join_names(entry.copies)}", why, stored)

    def _append(self) -> None:
        entry = self._entry
        self._mark([self._leader], EntryState.UNCOMMITTED, "appended")
        if entry.may_be_older:
            self._mark(self._followers, EntryState.UNKNOWN)
        managers = {node.name for node in self._reports.snapshot.managers}
        for name in self._absent_followers():
            log = self._reports.log.nodes.get(name)
            lacks_line = log is not None and entry.index <= log.last and entry.index not in log.lines
            if lacks_line or name not in managers:
                self._mark([name], EntryState.UNKNOWN)  # a rival may be unfetched, or replaced by a snapshot
        text = f"the leader {self._leader} appended entry {entry.index} to its log: {entry.text}"
        why = "The leader and its followers, the managers, each keep a log of changes. This one is not safe yet."
        appended = event_at(self._leader, entry.text, "strong")
        self._add(Phase.APPEND, text, why, appended, roles=leading(self._leader, entry.term))

    def _send_uncounted(self) -> None:
        """Send the entry to all that got it. A follower that was away got it only after its return."""
        entry = self._entry
        for name in self._absent_followers().keys() & set(entry.receivers):
            self._moment = max(self._moment, entry.stored_by.get(name, NOT_REMEMBERED))
        self._send(entry.receivers, EntryState.UNKNOWN)

    def _send(self, receivers: Sequence[str], state_of_others: EntryState) -> None:
        entry = self._entry
        absent = {name: state for name, state in self._absent_followers().items() if name not in receivers}
        unsure = [name for name in entry.receivers if name not in receivers and name not in absent]
        arrows = [Arrow(self._leader, name) for name in receivers]
        arrows += [Arrow(self._leader, name, Delivery.UNKNOWN) for name in unsure]
        self._mark_others(absent, state_of_others)
        self._mark(receivers, EntryState.UNCOMMITTED, STORED)
        if entry.is_committed:  # otherwise the leader may be the one that is cut off
            self._notes |= dict.fromkeys(absent, ("no contact", "bad"))
        if not self._followers:
            return
        text = f"{self._leader} sent the entry to its followers; {join_names(receivers)} stored it on disk"
        if not receivers:
            text = f"no follower is known to have got the entry from {self._leader}"
        notes = [f"{self._leader} has no answer from {join_names(unsure)} yet."] if unsure else []
        for power_state in dict.fromkeys(absent.values()):
            names = [name for name in absent if absent[name] == power_state]
            if power_state or entry.is_committed:
                reason = power_state or f"cut off from {self._leader}"
                notes.append(f"{join_names(names)} {'was' if len(names) == 1 else 'were'} {reason}.")
            else:
                notes.append(f"{self._leader} was cut off from {join_names(names)}.")
        stored = Exchange(STORED, nodes=tuple(receivers))
        self._add(Phase.REPLICATE, text, " ".join(notes), messages(APPEND_ENTRIES, arrows, "key"), stored)

    def _mark_others(self, absent: Collection[str], state: EntryState) -> None:
        """Give this state to the followers that may have the entry. Only a voter's answer is awaited."""
        members = self._entry.members
        for name in self._followers:
            is_learner = members is not None and name in members.learners
            if not self._is_known_to_lack(name, is_absent=name in absent):
                self._mark([name], EntryState.UNKNOWN if is_learner else state)

    def _is_known_to_lack(self, name: str, *, is_absent: bool) -> bool:
        """Whether the entry has never reached the follower. One that is silent may have more than it reported."""
        node = self._reports.snapshot.node(name)
        if node is None or not node.is_manager or not node.condition.is_responding or name in self._entry.copies:
            return False
        return node.last < self._entry.index or (is_absent and any(name in rival.copies for rival in self._rivals))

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
        why = (
            f"{copies} is a majority, so it need not wait for more. {rule}"
            if entry.voter_count
            else f"They included a majority. {rule}"
        )
        committed = event_at(self._leader, "committed:", "leader", copies, "◆")
        self._add(Phase.COMMIT, text, why, committed, roles=leading(self._leader, entry.term, has_majority=True))

    def _store_uncounted(self) -> None:
        """Show the other copies. Their answers came after the commit, but they may have been stored before it."""
        entry = self._entry
        absent = self._absent_followers()
        names = [name for name in entry.receivers if name not in entry.counted and name not in absent]
        if not names:
            return
        self._mark(names, EntryState.UNCOMMITTED, "has it too")
        deliveries = {name: Delivery.ARRIVED if name in entry.answered else Delivery.UNKNOWN for name in names}
        voters = [name for name in names if entry.members is None or name in entry.members.voters]
        answers = messages(STORED, (Arrow(name, self._leader, deliveries[name]) for name in voters), "good")
        text = f"{join_names(names)} {'has' if len(names) == 1 else 'have'} the entry too"
        why = f"{self._leader} did not need {'this copy' if len(names) == 1 else 'these copies'} to commit."
        why += " A follower that was not counted may have stored the entry before or after the commit."
        self._add(Phase.COMMIT, text, why, Exchange("has it", nodes=tuple(names)), answers)

    def _apply(self) -> None:
        entry = self._entry
        if self._leader in entry.applied_by:
            outcome = outcome_of(entry, [self._leader])
            self._mark([self._leader], EntryState.COMMITTED, outcome.note, outcome.ink)
            self._mark_applied([self._leader])
            applied = event_at(self._leader, outcome.note, outcome.ink, glyph=outcome.glyph)
            self._add(Phase.APPLY, outcome.text, outcome.why, applied)
        absent = self._absent_followers()
        if prompt := natural_order(name for name in entry.informed_at if name not in absent):
            self._inform(prompt, f"{self._leader} told {join_names(prompt)} that the entry is committed")
        for late in self._by_return(absent.keys() & entry.informed_at.keys()):
            self._moment = max(self._moment, *(entry.informed_at[name] for name in late))
            self._inform(late, f"later, {join_names(late)} caught up")

    def _by_return(self, names: Collection[str]) -> list[list[str]]:
        """Group the followers that caught up with no new fault in between, the earliest first."""
        faults = [event for event in self._reports.events if is_fault_or_repair(event) and not ends_fault(event)]
        groups: dict[int, list[str]] = {}
        for name in natural_order(names):
            faults_before = sum(fault.time < self._entry.informed_at[name] for fault in faults)
            groups.setdefault(faults_before, []).append(name)
        return [groups[count] for count in sorted(groups)]

    def _apply_uncounted(self) -> None:
        """Tell that an entry changed nothing, although it is not known in which order the managers applied it."""
        entry = self._entry
        absent = self._absent_followers()
        appliers = tuple(name for name in entry.applied_by if name in entry.copies and name not in absent)
        if entry.has_effect is not False or not appliers:
            return
        outcome = outcome_of(entry, appliers)
        self._mark(appliers, EntryState.COMMITTED, outcome.note, outcome.ink)
        applied = Exchange(outcome.note, ink=outcome.ink, nodes=appliers, glyph=outcome.glyph)
        self._add(Phase.APPLY, outcome.text, outcome.why, applied)

    def _inform(self, followers: Sequence[str], text: str) -> None:
        appliers = tuple(name for name in followers if name in self._entry.applied_by)
        self._mark(followers, EntryState.COMMITTED, "committed", "good")
        outcome = outcome_of(self._entry, appliers)
        self._mark(appliers, EntryState.COMMITTED, outcome.note, outcome.ink)
        self._mark_applied(appliers)
        why = f"A later AppendEntries carries that news. {outcome.agreement}"
        news = messages("committed", (Arrow(self._leader, name) for name in followers), "key")
        applied = Exchange(outcome.note, ink=outcome.ink, nodes=appliers, glyph=outcome.glyph)
        self._add(Phase.APPLY, text, why, news, applied)

    def _commit_without_count(self) -> None:
        """Tell the copies and the commit in one step, because their order is not known."""
        entry = self._entry
        logs = self._reports.log.nodes
        absent = self._absent_followers()
        copies = [name for name in entry.copies if name not in absent]  # the others may have got it much later
        aware = tuple(name for name in copies if name in logs and logs[name].commit >= entry.index)
        self._mark_others(absent, EntryState.UNKNOWN)
        self._mark(copies, EntryState.UNCOMMITTED, STORED)
        self._mark(aware, EntryState.COMMITTED, "committed", "good")
        self._mark_applied(aware)
        text = f"entry {entry.index} was committed, so a majority had stored it"
        why = "Which majority is not known: a leader keeps that only in memory."
        receivers = [name for name in entry.receivers if name not in absent]
        sent = messages(APPEND_ENTRIES, (Arrow(self._leader, name) for name in receivers), "key")
        self._add(Phase.COMMIT, text, why, sent, Exchange("committed", ink="leader", nodes=aware, glyph="◆"))

    def _commit_in_later_term(self) -> None:
        entry = self._entry
        if win := find_win(self._reports.events, entry.counted_term):
            self._moment = max(self._moment, win.time)
        self._mark(entry.counted, EntryState.UNCOMMITTED, STORED)
        self._mark([entry.committer], EntryState.COMMITTED, "committed", "good")
        self._mark_applied([entry.committer])
        text = f"{entry.committer} committed it as the leader of term {entry.counted_term}"
        why = f"It did so with an entry of its own term, once {join_names(entry.counted)} had both."
        committed = event_at(entry.committer, "committed", "leader", glyph="◆")
        roles = leading(entry.committer, entry.counted_term, has_majority=True)
        self._add(Phase.COMMIT, text, why, committed, roles=roles)

    def _wait_for_majority(self) -> None:
        entry = self._entry
        copies = share(len({self._leader, *entry.copies}), entry.voter_count)
        needed = str(majority(entry.voter_count)) if entry.voter_count else "a majority"
        self._notes[self._leader] = f"on {copies}", "warn"
        text = f"the entry is not committed: it is known to be on {copies} managers"
        why = f"It waits until the leader has heard of {needed}. Until then it has no effect, and may be overwritten."
        self._add(Phase.WAITING, text, why, event_at(self._leader, f"on {copies}, needs {needed}", "warn", glyph="◐"))

    def _add_timed(self, step: Step) -> None:
        """Add a step that has its own time, beside the entry's copies. Its notes hold for this step only."""
        self._moment = max(self._moment, step.moment)
        scene = self._scene()
        scene = attrs.evolve(step.scene, notes={**scene.notes, **step.scene.notes}, entry=scene.entry)
        self._steps.append(attrs.evolve(step, scene=scene))

    def _election(self) -> None:
        """Show the election of the leader that has put another entry at this index."""
        entry = self._entry
        terms = [rival.term for rival in self._rivals if rival.is_committed] or [event.term for event in entry.discards]
        win = find_win(self._reports.events, terms[0]) if terms and terms[0] > entry.term else None
        if win is None:
            return
        step = election_in_one_step(win, self._leader)
        if win.time < self._moment:  # the old leader had not heard of it when it appended the entry
            step = attrs.evolve(step, exchanges=step.exchanges[-1:], roles={})
        self._add_timed(step)

    def _conflict(self) -> None:
        """Show the entry that another leader committed at this index, if it did so before any repair."""
        entry = self._entry
        winner = next((rival for rival in self._rivals if rival.is_committed), None)
        if winner is None:
            return
        repaired_at = entry.discards[0].time if entry.discards else math.inf
        times = [winner.committed_at, *(at for name, at in winner.informed_at.items() if name not in entry.copies)]
        if winner.committed_at >= repaired_at:
            return
        self._moment = max(self._moment, *(time for time in times if time < repaired_at))
        if winner.committed_at == NOT_REMEMBERED:
            self._moment = min(repaired_at - REPORT_DELAY_S, self._reports.snapshot.now)
        self._mark(entry.copies, EntryState.CONFLICTING, "conflicts", "bad")
        leader = winner.leader or "another leader"
        text = f"the majority follows {leader} in term {winner.term}, and has committed a different entry {entry.index}"
        if winner.contents.begins_term:
            text = f"the majority committed another entry {entry.index}, with which {leader} began its term"
        why = self._why_lost(f"“{entry.text}”")
        why += f" It will be overwritten once {leader} reaches {join_names(entry.copies)}."
        committed = Exchange("committed", ink="leader", nodes=(winner.leader,) if winner.leader else (), glyph="◆")
        conflicts = Exchange("conflicts", ink="bad", nodes=tuple(entry.copies), glyph="!")
        self._add(Phase.CONFLICT, text, why, committed, conflicts)

    def _overwrite(self, discards: Sequence[Event]) -> None:
        """Tell how the leader of one term made followers discard the entry at about the same time."""
        entry = self._entry
        term = discards[0].term
        names = tuple(natural_order(event.node for event in discards))
        successor = self._reports.leader_of(term)
        leader = f"the leader {successor}" if successor else f"the leader of term {term}"
        self._end_fault(discards[0].time)
        new_term = new_term_steps(self._reports).get(entry.term)
        if new_term is not None and self._leader in names:
            self._add_timed(new_term)

        self._moment = max(self._moment, discards[-1].time)
        self._mark(names, EntryState.CONFLICTING, "conflicts", "bad")
        index = _first_discarded(discards[0])
        text = f"{leader} sent its own entry {index} to {join_names(names)}"
        if begins_term(index, term, self._reports):
            text = f"{leader} sent {join_names(names)} its own entry {index}, with which it began its term"
        why = "Where two logs differ, the leader's wins. It was elected by a majority, so it has every committed entry."
        sent = messages(APPEND_ENTRIES, (Arrow(successor, name) for name in names if successor), "key")
        self._add(Phase.REPAIR, text, why, sent, roles=leading(successor, term) if successor else None)

        replacements = (rival for rival in self._rivals if set(names) <= set(rival.copies) and rival.term <= term)
        replacement = next(
            (rival for rival in replacements if rival.appended_at <= self._moment + REPORT_DELAY_S), None
        )
        text = f"{join_names(names)} discarded “{entry.text}”"
        verb = "discarded"
        if replacement is not None:
            self._moment = max(self._moment, *(replacement.stored_by[name] for name in names))
            text = f"{join_names(names)} replaced “{entry.text}” with the leader's entry"
            verb = "replaced"
        # The leader's entry may have come with the same message, before the follower's log was fetched again.
        may_have_rival = replacement is None and (bool(self._rivals) or index == entry.index)
        self._mark(names, EntryState.UNKNOWN if may_have_rival else EntryState.MISSING, verb, "warn")
        why = f"{self._why_lost('It')} The write is lost, but no client was told that it had succeeded."
        self._add(Phase.REPAIR, text, why, Exchange(verb, ink="warn", nodes=names, glyph="✗"))

    def _why_lost(self, subject: str) -> str:
        entry = self._entry
        count = len({self._leader, *entry.copies})
        if entry.voter_count and count < majority(entry.voter_count):
            return f"{subject} reached only {share(count, entry.voter_count)} managers, so it was never committed."
        return f"{subject} was never committed."

    def _end_fault(self, repaired_at: float) -> None:
        """Add the last end of a fault before a repair. The host can report it after its effect."""
        events = self._reports.events
        ends = (event for event in reversed(events) if ends_fault(event))
        end = next((event for event in ends if self._moment < event.time <= repaired_at + REPORT_DELAY_S), None)
        if end is not None:
            self._moment = min(end.time, repaired_at)
            step = fault_step(same_command(end, events), self._moment)
            self._add(Phase.HEAL, step.text, "Now the leader's messages get through again.", *step.exchanges)


def _by_repair(discards: Iterable[Event]) -> list[list[Event]]:
    """Group the discards that one leader caused at about the same time, the earliest first."""
    groups: list[list[Event]] = []
    for discard in sorted(discards, key=lambda event: (event.term, event.time)):
        first = groups[-1][0] if groups else None
        if first is not None and first.term == discard.term and discard.time - first.time <= SAME_REPAIR_S:
            groups[-1].append(discard)
        else:
            groups.append([discard])
    return groups


def _first_discarded(discard: Event) -> int:
    truncation = Truncation.from_event(discard)
    return truncation.after + 1 if truncation else 0
