"""Reports refused connections and Raft messages as rate-limited events."""

import attrs
import trio

from swarmtui.node.reporting.events import Events
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import InputRefusal, RaftNote, RaftRefusal, Reason, RoleChange, Win
from swarmtui.raft.effects import Narrate, RoleChanged
from swarmtui.raft.reasons import Why
from swarmtui.stretched_clock import NODE_CLOCK
from swarmtui.wire.admission import RefusedInput

EVENTS_PER_SECOND_MAX = 10
SAME_REASON_S = 10.0  # between events for the same reason, since a refused peer keeps retrying


class Refusals:
    """Reports refused connections and calls, with at most `EVENTS_PER_SECOND_MAX` events a second."""

    def __init__(self, events: Events) -> None:
        self._events = events
        self._second = 0  # the whole second of trio's clock to which the two counts belong
        self._reported_count = 0
        self._suppressed = 0

    def report(self, refusal: RefusedInput) -> None:
        second = int(trio.current_time())
        if second != self._second:
            if self._suppressed:
                self._events.emit(
                    EventKind.REFUSED, f"{self._suppressed} more refused", data=InputRefusal(rule="flood")
                )
            self._second = second
            self._reported_count = 0
            self._suppressed = 0
        if self._reported_count >= EVENTS_PER_SECOND_MAX:
            self._suppressed += 1
            return
        self._reported_count += 1
        self._events.emit(
            EventKind.REFUSED, str(refusal), data=InputRefusal(rule=refusal.rule, address=refusal.address)
        )


def with_reason[ReasonT: Reason](data: ReasonT, why: Why | None) -> ReasonT:
    """Add a Raft reason to an event's data: its code, its operands and the slow-motion factor."""
    if why is not None:
        pace = _slow_motion_factor(why)
        data.rule = why.rule
        data.operands = dict(why.operands)
        data.pace = None if pace == 1 else pace
    return data


def in_real_time(why: Why) -> Why:
    """Return the reason with its durations converted from slow motion to real time, for an event's text."""
    pace = _slow_motion_factor(why)
    if pace == 1:
        return why
    times = {key: round(ms * pace) for key, ms in why.operands.items() if key.endswith("_ms")}
    return Why(why.name, **{**why.operands, **times})


def _slow_motion_factor(why: Why) -> float:
    """Return the factor by which time was slowed during the period that the reason reports as elapsed."""
    # `left_ms` is the time that remains on a timer. Any other duration has already elapsed.
    passed_ms = next((ms for key, ms in why.operands.items() if key.endswith("_ms") and key != "left_ms"), 0)
    return round(NODE_CLOCK.factor_of_last(passed_ms / 1000), 3)


@attrs.frozen
class _RefusalText:
    subject: str
    why: Why
    suppressed: int

    def __str__(self) -> str:
        if self.suppressed:
            return f"{self.subject} refused: {self.why} ({self.suppressed} more since the last report)"
        return f"{self.subject} refused: {self.why}"


class ConsensusRefusals:
    """Reports what the Raft core refused, with at most one event per reason every `SAME_REASON_S`."""

    def __init__(self, events: Events) -> None:
        self._events = events
        self._reported_at: dict[str, float] = {}
        self._suppressed: dict[str, int] = {}

    def report(self, subject: str, why: Why, term: int) -> None:
        key = f"{subject} {why.name}"
        now = trio.current_time()
        if now < self._reported_at.get(key, float("-inf")) + SAME_REASON_S:
            self._suppressed[key] = self._suppressed.get(key, 0) + 1
            return
        self._reported_at[key] = now
        suppressed = self._suppressed.pop(key, 0)
        data = with_reason(RaftRefusal(what=subject, untold=suppressed), why)
        self._events.emit(EventKind.REFUSED, _RefusalText(subject, in_real_time(why), suppressed), term=term, data=data)


def note_data(effect: Narrate) -> RaftNote:
    return with_reason(RaftNote(what=effect.what, **effect.operands), effect.why)


def role_data(effect: RoleChanged, voters: list[str]) -> RoleChange:
    if effect.votes:
        win = Win(role=effect.role, leader=effect.leader, cause=effect.cause, votes=list(effect.votes), voters=voters)
        return with_reason(win, effect.why)
    return with_reason(RoleChange(role=effect.role, leader=effect.leader, cause=effect.cause), effect.why)
