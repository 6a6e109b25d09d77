"""Explains a log entry: what it changed, how it was committed, who has it and what it overwrote."""

from collections.abc import Iterable, Mapping

import attrs

from swarmtui.explain import rules
from swarmtui.explain.effects import why_nothing_changed
from swarmtui.explain.elections import find_win
from swarmtui.explain.explanation import Explanation, join_names, natural_order
from swarmtui.explain.facts import Facts, ReportedRaftState
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import RecordChange, Truncation
from swarmtui.objects.no_effect import NoEffect

CHANGES_SHOWN = 5


@attrs.frozen
class Copy:
    """One manager's copy of a log entry.

    If this manager committed the entry as leader, `holders` names the majority that it counted. `counted_index` and
    `counted_term` identify the entry whose copies it counted. That is this entry or a later one, because committing an
    entry also commits all earlier ones. `without_effect` means that applying the entry changed nothing,
    and `no_effects` says why.
    """

    term: int
    kind: str
    text: str
    holders: tuple[str, ...] = ()
    counted_index: int = 0
    counted_term: int = 0
    without_effect: bool = False
    no_effects: tuple[NoEffect, ...] = ()
    has_condition: bool = False


def is_truncation(event: Event) -> bool:
    return Truncation.from_event(event) is not None


def truncations_in(events: Iterable[Event]) -> list[tuple[Event, Truncation]]:
    return [(event, truncation) for event in events if (truncation := Truncation.from_event(event))]


def describe_truncations(events: Iterable[Event]) -> str:
    """Describe truncations, as in `n1 discarded entries 41 to 43: never committed`, or return ""."""
    spans: dict[tuple[int, int], list[str]] = {}
    for event, truncation in truncations_in(events):
        spans.setdefault((truncation.after + 1, truncation.last), []).append(event.node)
    parts = []
    for (first, last), nodes in spans.items():
        if first == last:
            parts.append(f"{join_names(nodes)} discarded entry {first}")
        else:
            parts.append(f"{join_names(nodes)} discarded entries {first} to {last}")
    return f"{', '.join(parts)}: never committed" if parts else ""


def explain_truncation(event: Event, truncation: Truncation) -> Explanation:
    rows = [(str(index), str(term), text) for index, term, text in truncation.entries]
    if rows:
        unlisted_count = truncation.last - truncation.after - len(rows)
        if unlisted_count:
            rows.append(("", "", f"and {unlisted_count} more"))
    reason = f"The leader of term {event.term} has a different log after {truncation.after}."
    answer = f"{describe_truncations([event])}. {reason}"
    return Explanation("discarded entries", [answer], [rules.REPAIR], ("INDEX", "TERM", "DISCARDED"), rows)


def explain_entry(index: int, copies: Mapping[str, Copy], facts: Facts) -> Explanation:
    """Explain the entry at `index`. `copies` holds each manager's version of it, by name."""
    title = f"entry {index}"
    managers = {name: raft_state for name, raft_state in facts.raft_states.items() if raft_state.role}
    committed_on = [name for name, raft_state in managers.items() if raft_state.commit >= index]
    # The managers' copies may differ. Prefer a committed one, then the leader's, then that of the highest term.
    trusted_names = committed_on or [facts.leader]
    candidates = [copies[name] for name in trusted_names if name in copies]
    if not candidates and not committed_on:
        candidates = list(copies.values())
    overwrite_text = _describe_overwrite(index, facts)
    if not candidates:
        text, rule = _why_missing(index, managers.values())
        return Explanation(title, [text, overwrite_text], [rule])
    entry = max(candidates, key=lambda copy: copy.term)
    holders = [name for name, copy in copies.items() if copy.term == entry.term]
    win = find_win(facts.events, entry.term)
    if win:
        answer = [f"Entry {index}, written by {win.node} in term {entry.term}: {entry.text}"]
    else:
        answer = [f"Entry {index}, written in term {entry.term}: {entry.text}"]
    if committed_on:
        commit_text, cited = _describe_commit(entry, {name: copies[name] for name in holders}, facts)
        answer += [_describe_changes(index, entry, facts), commit_text]
    else:
        commit_text, cited = _describe_uncommitted(entry, sum(name in facts.voters for name in holders), facts)
        answer.append(commit_text)
    if entry.kind == "noop":
        cited.append(rules.OWN_TERM)
    elif entry.kind == "configuration":
        cited.append(rules.MEMBERS)
    if overwrite_text or len(holders) < len(copies):
        cited.append(rules.REPAIR)
    names = natural_order([*facts.voters, *managers])
    rows = [(name, _describe_copy(index, entry, copies.get(name), managers.get(name))) for name in names]
    return Explanation(title, [*answer, overwrite_text], cited, ("NODE", "NOW"), rows)


def _why_missing(index: int, managers: Iterable[ReportedRaftState]) -> tuple[str, rules.CitedRule]:
    """Return why no copy of the entry can be shown, and the rule to cite."""
    raft_states = list(managers)
    if raft_states:
        last = max(raft_state.last for raft_state in raft_states)
        if index > last:
            return f"There is no entry {index} yet: the longest log ends at {last}.", rules.COMMIT
        first = min(raft_state.first for raft_state in raft_states)
        if index < first:
            text = f"Entry {index} was committed and is part of a snapshot now: the logs begin at {first}."
            return text, rules.SNAPSHOT
    return f"No manager has reported the contents of entry {index}.", rules.COMMIT


def _describe_commit(entry: Copy, copies: Mapping[str, Copy], facts: Facts) -> tuple[str, list[rules.CitedRule]]:
    """Describe the entry's earliest known commit. A later leader may have committed it again."""
    committers = {name: copy for name, copy in copies.items() if copy.holders}
    for name, copy in sorted(committers.items(), key=lambda item: item[1].counted_term):
        majority = f"on disk at {join_names(copy.holders)}: a majority."
        # Version 0.5.0 does not report the commit's term. If the node is still in the entry's term, it was that term.
        if (copy.counted_term or facts.raft_states.get(name, ReportedRaftState()).term) == entry.term:
            return f"It was committed when the leader knew it to be {majority}", [rules.COMMIT]
        if copy.counted_term:
            return (
                f"{name} became leader without having seen it committed, and a leader does not count copies of an "
                f"entry from an earlier term. {name} committed it indirectly, with entry {copy.counted_index} of its "
                f"own term {copy.counted_term}, when entry {copy.counted_index} was {majority}"
            ), [rules.OWN_TERM]
    cited = [rules.COMMIT, rules.OWN_TERM] if entry.term < facts.term else [rules.COMMIT]
    return "It is committed. No manager has reported the details: a leader keeps them only in memory.", cited


def _describe_uncommitted(entry: Copy, copy_count: int, facts: Facts) -> tuple[str, list[rules.CitedRule]]:
    copies = f"It is known to be on {copy_count} of {len(facts.voters)} managers"
    text = f"It is not committed, so it has changed nothing yet and may still be overwritten. {copies}"
    if entry.term >= facts.term:
        return f"{text}; the leader needs acknowledgements from {facts.quorum_size}.", [rules.COMMIT]
    return (
        f"{text}, but a leader of term {facts.term} does not count copies of an entry from term {entry.term}. "
        "If that leader has the entry, it commits it with the first entry of its own term."
    ), [rules.OWN_TERM]


def _describe_changes(index: int, entry: Copy, facts: Facts) -> str:
    """Describe what a committed entry changed, or return "" if no event about it is known."""
    if entry.kind == "noop":
        return "It is empty and changed nothing."
    if entry.without_effect:
        reasons = [
            why_nothing_changed(reason, has_condition=entry.has_condition) for reason in entry.no_effects or [None]
        ]
        return f"It changed nothing: {'; '.join(dict.fromkeys(reasons))}."
    at_index = (event for event in facts.events if event.index == index)
    texts = [event.text for event in at_index if _reports_change(event)]
    more = f"; and {len(texts) - CHANGES_SHOWN} more" if len(texts) > CHANGES_SHOWN else ""
    return f"What it changed: {'; '.join(texts[:CHANGES_SHOWN])}{more}." if texts else ""


def _reports_change(event: Event) -> bool:
    """Whether the event reports the change of a record. The leader's decisions have more fields."""
    change = RecordChange.from_event(event)
    return change is not None and change.is_all_of(event)


def _describe_overwrite(index: int, facts: Facts) -> str:
    """Say which managers had a different entry at `index` and discarded it, or return "" if none did."""
    found = [(event, lost) for event, lost in truncations_in(facts.events) if lost.after < index <= lost.last]
    if not found:
        return ""
    first_event, truncation = found[0]
    discarded = truncation.entries
    contents = "".join(f" (term {term}: {text})" for entry_index, term, text in discarded if entry_index == index)
    nodes = join_names(event.node for event, _ in found)
    return f"{nodes} had a different entry {index}{contents} and discarded it at {facts.format_time(first_event.time)}."


def _describe_copy(index: int, entry: Copy, copy: Copy | None, raft_state: ReportedRaftState | None) -> str:
    """Return one manager's row: how its `copy` compares with `entry`, the version that is being explained."""
    if raft_state is None:
        return "not responding"
    if index > raft_state.last:
        return f"does not have it: its log ends at {raft_state.last}"
    if index < raft_state.first:
        return "has it in its snapshot"
    if index <= raft_state.commit:
        return "has it, and knows that it is committed"
    if copy is None:
        return "has not reported its entry"
    if copy.term != entry.term:
        return f"has a different entry from term {copy.term} ({copy.text}), until the leader overwrites it"
    return f"has it, but its commitIndex is {raft_state.commit}"
