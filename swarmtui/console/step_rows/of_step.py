"""Makes the rows of one step: what the node received or did, what that changed, and which messages were lost."""

from collections.abc import Iterator
from typing import NamedTuple

import attrs

from swarmtui.console.model.exchange import Delivery
from swarmtui.console.step_rows.of_message import message_row
from swarmtui.console.step_rows.routine import RoutineJudge
from swarmtui.console.step_rows.row import EqualEvents, Repeats, Row, RowKind
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Cause, Message, NodeState, Role, Step
from swarmtui.steps.words import count_votes, entry_at, name_entries, name_indexes

ENTRIES_SHOWN_MAX = 3  # of one request


class Past(NamedTuple):
    """What the rows of a step depend on, besides that step."""

    history: StepHistory
    folds: bool  # whether routine rows are folded
    key: str  # whose writes the user follows
    is_passage: bool = False  # whether the user has chosen the steps, such as those of an election
    overdue: frozenset[tuple[str, int]] = frozenset()  # the keys of the messages whose arrival was not reported


def rows_of_step(past: Past, step: Step, *, is_current: bool) -> list[Row]:
    """`is_current` says whether the user has selected this step. Then it is shown in full."""
    before = past.history.state_before(step) if step.state else None
    rows = list(_StepRows(past, step, before, is_current=is_current).rows())
    if _retries_while_cut_off(step, before) and not is_current:
        for row in rows:
            if row.repeats is Repeats.UNTIL_OTHER_ROW:
                row.repeats = Repeats.UNTIL_FAULT
    return rows


def _retries_while_cut_off(step: Step, before: NodeState | None) -> bool:
    """Whether the node starts another pre-vote, and all its requests are lost. It does so until the network changes."""
    was_pre_candidate = before is not None and before.role == Role.PRE_CANDIDATE
    return was_pre_candidate and step.cause == Cause.TIMEOUT and all(message.is_lost for message in step.sent)


class _StepRows:
    """Disk writes and applied entries are many, so most get a row only while their step is selected."""

    def __init__(self, past: Past, step: Step, before: NodeState | None, *, is_current: bool) -> None:
        self._past = past
        self._history = past.history
        self._step = step
        self._before = before
        self._is_current = is_current
        self._judge = RoutineJudge(past.history, step, before, past.key, is_in_passage=past.is_passage)

    def rows(self) -> Iterator[Row]:
        step = self._step
        if step.power and self._history.repeats_start(step) and not self._is_current:
            return
        if self._history.follows_gap(step):
            yield self._event(RowKind.GAP, "steps not reported", is_routine=True, repeats=Repeats.UNTIL_OTHER_ROW)
        if step.received is not None:
            yield self._arrival(step.received)
        elif row := self._own_action():
            yield row
        if self._before is not None and step.state is not None and step.cause != Cause.FAULT:
            yield from self._results(self._before, step.state)
        for message in step.sent:
            if message.is_lost:
                yield self._failed(message, Delivery.LOST, "dropped")
            elif message.key in self._past.overdue:
                yield self._failed(message, Delivery.UNKNOWN, "not arrived")

    def _event(self, kind: RowKind, text: str, *, is_routine: bool = False, repeats: Repeats = Repeats.NEVER) -> Row:
        nodes = [self._step.node] if self._step.node else []
        return Row(kind, text, nodes=nodes, group=EqualEvents(kind, text), repeats=repeats, is_routine=is_routine)

    def _arrival(self, message: Message) -> Row:
        is_routine = self._judge.is_arrival_routine(message)
        return message_row(message, self._history, Delivery.ARRIVED, is_routine=is_routine)

    def _failed(self, message: Message, delivery: Delivery, fate: str) -> Row:
        return message_row(message, self._history, delivery, fate, is_routine=self._judge.is_message_routine(message))

    def _own_action(self) -> Row | None:
        step = self._step
        state = step.state
        if step.cause in (Cause.FAULT, Cause.HEAL, Cause.NOTE):
            kinds: dict[str, RowKind] = {Cause.FAULT: RowKind.FAULT, Cause.HEAL: RowKind.HEAL}
            return attrs.evolve(self._event(kinds.get(step.cause, RowKind.ACTION), step.text), is_action=True)
        if state is None:
            return None
        match step.cause:
            case Cause.START:
                return self._event(RowKind.HEAL, "starts")
            case Cause.TIMEOUT | Cause.LEADER_LOST:
                return self._timeout(state)
            case Cause.WRITE | Cause.MEMBERS:
                return self._request(state)
            case Cause.READ:
                return self._event(RowKind.ACTION, f"a client reads {self._past.key}")
            case Cause.TRANSFER:
                return attrs.evolve(self._event(RowKind.ACTION, "is asked to hand over"), is_action=True)
            case Cause.SNAPSHOT_TAKEN if self._past.folds and not (self._is_current or self._past.is_passage):
                return self._event(RowKind.ACTION, "takes a snapshot", repeats=Repeats.UNTIL_OTHER_ROW)
            case Cause.SNAPSHOT_TAKEN:
                return self._event(RowKind.ACTION, f"takes a snapshot up to {state.snapshot}")
            case Cause.SNAPSHOT_INSTALLED:
                return self._event(RowKind.ACTION, f"installs the snapshot up to {state.snapshot}")
            case Cause.APPLY:
                return self._apply(state)
            case Cause.DISK if self._is_current or not self._past.folds:
                has_stored = self._before is None or self._before.durable < state.durable
                return self._event(
                    RowKind.ACTION, f"entry {state.durable} is on disk" if has_stored else "vote is on disk"
                )
            case Cause.HEARTBEAT if self._is_current or not self._past.folds:
                return self._event(RowKind.ACTION, "heartbeat timer")
            case Cause.CONNECTED if self._is_current:
                return self._event(RowKind.ACTION, "gets a new connection")
        return None

    def _timeout(self, state: NodeState) -> Row | None:
        is_port_closed = self._step.cause == Cause.LEADER_LOST or self._step.rule == "dial-refused"
        cause = "leader's port closed" if is_port_closed else "timeout"
        if state.role == Role.CANDIDATE:
            return self._event(RowKind.CAMPAIGN, f"{cause}: candidate in term {state.term}")
        if state.role == Role.PRE_CANDIDATE:
            return self._event(RowKind.CAMPAIGN, f"{cause}: starts a pre-vote", repeats=Repeats.UNTIL_OTHER_ROW)
        return self._event(RowKind.ACTION, cause) if self._is_current else None

    def _request(self, state: NodeState) -> Row:
        if self._step.rule:  # the rule of Raft by which it was refused
            return self._event(RowKind.SETBACK, "refuses a request", repeats=Repeats.UNTIL_OTHER_ROW)
        first_new = self._before.last + 1 if self._before else state.last
        new = range(first_new, state.last + 1)
        shown = new[:ENTRIES_SHOWN_MAX]
        entries = [entry for index in shown if (entry := entry_at(index, state, self._history.entries))]
        verb = "a client writes" if any(entry.key for entry in entries) else "appends"
        text = f"{verb} {name_indexes(new)}" if new else "gets a request"
        row = self._event(
            RowKind.ACTION, f"{text}:" if entries else text, is_routine=self._judge.are_entries_routine(new)
        )
        is_action = any(entry.key and entry.key == self._past.key for entry in entries)
        return attrs.evolve(row, entries=entries, is_action=is_action)

    def _apply(self, state: NodeState) -> Row | None:
        entry = entry_at(state.applied, state, self._history.entries)
        is_refused = entry is not None and bool(entry.no_change and entry.key)
        if not self._is_current and not (is_refused and state.role == Role.LEADER):
            return None
        text = f"applies entry {state.applied}"
        if not is_refused:
            return self._event(RowKind.ACTION, text)
        is_routine = self._judge.are_entries_routine(range(state.applied, state.applied + 1))
        return self._event(RowKind.SETBACK, f"{text}: no change", is_routine=is_routine)

    def _results(self, before: NodeState, after: NodeState) -> Iterator[Row]:
        if before.role == Role.LEADER and after.role != Role.LEADER:
            reasons = {"contact-lost": "it has lost its majority", "newer-term": f"it has seen term {after.term}"}
            reason = reasons.get(self._step.rule)
            yield self._event(RowKind.SETBACK, f"steps down: {reason}" if reason else "steps down")
        if after.role == Role.CANDIDATE and after.term > before.term and self._step.received is not None:
            yield self._event(RowKind.CAMPAIGN, f"candidate in term {after.term}")
        if after.role == Role.LEADER and before.role != Role.LEADER:
            yield self._event(RowKind.LEADER, f"leads term {after.term}, with {count_votes(after)}")
        if discarded := before.entries_missing_from(after):
            yield self._event(RowKind.SETBACK, f"discards {name_entries(discarded, before, self._history.entries)}")
        if after.role == Role.LEADER and after.members != before.members:
            yield self._event(RowKind.ACTION, f"voters: {' '.join(after.members.voters)}")
        if after.role == Role.LEADER and after.commit > before.commit:
            committed = range(before.commit + 1, after.commit + 1)
            copies = f"{len(after.copies_of(after.commit, self._step.node))} of {len(after.members.voters)} copies"
            text = f"commits {name_indexes(committed)}, with {copies}"
            yield self._event(RowKind.LEADER, text, is_routine=self._judge.are_entries_routine(committed))
