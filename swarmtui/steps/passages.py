"""Finds the steps of an election, of one entry, of a repair or of a fault's consequences."""

import math
from collections.abc import Callable, Collection

import attrs

from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import VOTE_KINDS, Cause, Message, MessageKind, Role, Step

FAULT_CAUSES = (Cause.FAULT, Cause.HEAL)
SAME_COMMAND_S = 0.1  # the faults of one command begin or end within this time
CAUSE_S = 30.0  # a fault that is older than this when an election begins is not shown as its beginning
_CAMPAIGNING = (Role.PRE_CANDIDATE, Role.CANDIDATE)
_SNAPSHOT_CAUSES = (Cause.SNAPSHOT_TAKEN, Cause.SNAPSHOT_INSTALLED)
_SNAPSHOT_KINDS = (MessageKind.SNAPSHOT, MessageKind.SNAPSHOT_REPLY)


@attrs.frozen
class Passage:
    """The positions at which something begins and is decided. `includes` says which steps belong to it."""

    start: int
    end: int
    includes: Callable[[Step], bool] = lambda step: True


def _find_last(history: StepHistory, until: int, is_wanted: Callable[[Step], bool], since: int = 0) -> int | None:
    return next((position for position in range(until, since - 1, -1) if is_wanted(history.steps[position])), None)


def _find_first(history: StepHistory, since: int, until: int, is_wanted: Callable[[Step], bool]) -> int | None:
    return next((position for position in range(since, until + 1) if is_wanted(history.steps[position])), None)


def _messages(step: Step) -> tuple[Message, ...]:
    return step.sent if step.received is None else (step.received, *step.sent)


# ---- single steps ----


def is_win(history: StepHistory, step: Step) -> bool:
    if step.state is None or step.state.role != Role.LEADER:
        return False
    before = history.state_before(step)
    return before is not None and before.role != Role.LEADER


def discarded_in(history: StepHistory, step: Step) -> range:
    """Return the indexes of the entries that a step overwrites."""
    if step.state is None or step.received is None or not step.received.entry_count:
        return range(0)
    before = history.state_before(step)
    return range(0) if before is None else before.entries_missing_from(step.state)


def is_campaign_start(step: Step) -> bool:
    is_own_idea = step.received is None or step.received.kind == MessageKind.TIMEOUT_NOW
    return is_own_idea and step.state is not None and step.state.role in _CAMPAIGNING and step.cause != Cause.DISK


def is_landmark(history: StepHistory, step: Step) -> bool:
    """Whether `{` and `}` stop at a step: a fault or its end, a win, or an entry that is overwritten."""
    return step.cause in FAULT_CAUSES or is_win(history, step) or bool(discarded_in(history, step))


# ---- elections ----


def _is_of_election(step: Step) -> bool:
    has_votes = any(message.kind in VOTE_KINDS for message in _messages(step))
    return has_votes or step.cause in (Cause.TIMEOUT, Cause.LEADER_LOST, Cause.FAULT)


def _has_role(step: Step, role: Role, term: int) -> bool:
    return step.state is not None and step.state.role == role and step.state.term == term


def _term_at_stake(step: Step) -> int:
    """Return the term that a step campaigns for, or 0."""
    state = step.state
    if state is None or state.role not in _CAMPAIGNING:
        return 0
    return state.term + 1 if state.role == Role.PRE_CANDIDATE else state.term


def find_election(history: StepHistory, until: int, term: int = 0, *, counts_pre_votes: bool = False) -> Passage | None:
    """Return the election for `term` or else the last one, whether anybody won it or not.

    A node that is cut off holds one pre-vote after another, so without `counts_pre_votes` those are no election.
    """
    if not term:
        roles = _CAMPAIGNING if counts_pre_votes else (Role.CANDIDATE,)
        latest = _find_last(history, until, lambda step: step.state is not None and step.state.role in roles)
        if latest is None:
            return None
        term = _term_at_stake(history.steps[latest])
    last = _find_last(history, until, lambda step: _has_role(step, Role.CANDIDATE, term))
    if last is None:
        last = _find_last(history, until, lambda step: _term_at_stake(step) == term)
    if last is None:
        return None
    start = _election_start(history, last, term)
    win = _find_first(history, start, until, lambda step: _has_role(step, Role.LEADER, term))
    if win is not None:
        return Passage(start, win, _is_of_election)
    reply = _find_last(history, until, lambda step: step.received is not None and step.received.term == term, last)
    return Passage(start, reply or last, _is_of_election)


def _election_start(history: StepHistory, position: int, term: int) -> int:
    """Go back from a step of an election to its first campaign, and to a fault just before that."""
    start = position
    for earlier in range(position, -1, -1):
        step = history.steps[earlier]
        if step.cause in FAULT_CAUSES:
            if is_campaign_start(history.steps[start]):
                return earlier if history.steps[start].time - step.time < CAUSE_S else start
        elif _term_at_stake(step) == term:
            if step.received is not None and step.received.kind == MessageKind.TIMEOUT_NOW:
                return _handover_start(history, earlier, step.received.source)
            start = earlier
        elif _term_at_stake(step) or (is_win(history, step) and not _has_role(step, Role.LEADER, term)):
            break  # at an earlier election; a loser may still be a candidate after the win
    return start


def _handover_start(history: StepHistory, campaign: int, leader: str) -> int:
    """A leader hands over when it is asked to, or told to stop. No other fault, and no earlier pre-vote, has a part."""
    fault = _find_last(history, campaign, lambda step: step.cause in FAULT_CAUSES and step.node == leader)
    if fault is None:
        return campaign
    step = history.steps[fault]
    is_stopping = step.cause == Cause.FAULT and history.steps[campaign].time - step.time < CAUSE_S
    return fault if is_stopping else campaign


def from_campaign_after(history: StepHistory, election: Passage, time: float) -> Passage:
    """Return the election from its first campaign since this time, if it has one."""
    since = max(election.start, history.position_at(time) + 1)
    start = _find_first(history, since, election.end, is_campaign_start)
    return election if start is None else attrs.evolve(election, start=start)


def nearest_campaign_term(history: StepHistory, time: float) -> int:
    """Return the term of the campaign that is nearest to this time, or 0."""
    campaigning = (step for step in history.steps if _term_at_stake(step))
    nearest = min(campaigning, key=lambda step: abs(step.time - time), default=None)
    return 0 if nearest is None else _term_at_stake(nearest)


# ---- entries ----


def find_entry(history: StepHistory, until: int, index: int, term: int = 0) -> Passage | None:
    """Return the steps from an entry's append to its leader's applying it. A `term` of 0 means the newest entry."""

    def appends(step: Step) -> bool:
        state = step.state
        if (
            state is None
            or state.role != Role.LEADER
            or state.term_at(index) != state.term
            or term not in (0, state.term)
        ):
            return False
        before = history.state_before(step)
        return before is not None and before.last < index

    start = _find_last(history, until, appends)
    if start is None:
        return None
    leader = history.steps[start]
    assert leader.state is not None
    term = leader.state.term

    def concerns_entry(step: Step) -> bool:
        before = history.state_before(step)
        after = step.state
        if before is None or after is None or term not in (before.term_at(index), after.term_at(index)):
            return False
        if any(index in message.indexes for message in _messages(step)) or before.term_at(index) != after.term_at(
            index
        ):
            return True
        crossings = [(before.durable, after.durable), (before.commit, after.commit), (before.applied, after.applied)]
        if step.received is not None and (old := before.progress_of(step.received.source)):
            crossings.append((old[1], (after.progress_of(step.received.source) or old)[1]))
        return any(old < index <= new for old, new in crossings)

    def decides(step: Step) -> bool:
        if step.node != leader.node or step.state is None:
            return False
        return step.state.applied >= index or step.state.term_at(index) != term

    end = _find_first(history, start, until, decides)
    if end is None:
        end = _find_last(history, until, concerns_entry, start)
    return Passage(start, start if end is None else end, concerns_entry)


def find_member_change(history: StepHistory, until: int, index: int) -> Passage | None:
    """Return the steps from the entry at `index` to where a leader has last changed the members since."""

    def changes_members(step: Step) -> bool:
        state = step.state
        if state is None or state.role != Role.LEADER or state.last < index:
            return False
        before = history.state_before(step)
        return before is not None and before.members != state.members

    end = _find_last(history, until, changes_members)
    if end is None:
        return None
    first = find_entry(history, until, index)
    return Passage(end if first is None else first.start, end)


def find_repair(history: StepHistory, until: int, since: int = 0) -> Passage | None:
    """Return the last time that a node's entries were overwritten, from the end of the fault before it."""
    end = _find_last(history, until, lambda step: bool(discarded_in(history, step)), since)
    if end is None:
        return None
    node = history.steps[end].node
    last_stamp = history.steps[end].stamp
    start = _find_last(history, end, lambda step: step.cause in FAULT_CAUSES)

    def is_of_repair(step: Step) -> bool:
        is_with_node = step.node == node or (step.received is not None and step.received.source == node)
        return step.stamp <= last_stamp and (is_with_node or step.cause in FAULT_CAUSES)

    return Passage(end if start is None else start, end, is_of_repair)


def _is_of_snapshot(step: Step) -> bool:
    return step.cause in _SNAPSHOT_CAUSES or any(message.kind in _SNAPSHOT_KINDS for message in _messages(step))


def find_snapshot(history: StepHistory, until: int) -> Passage | None:
    end = _find_last(history, until, _is_of_snapshot)
    if end is None:
        return None
    start = _find_last(history, end, lambda step: step.cause == Cause.SNAPSHOT_TAKEN)
    return Passage(end if start is None else start, end, _is_of_snapshot)


# ---- faults ----


def find_consequences(history: StepHistory, until: int, time: float, nodes: Collection[str]) -> Passage | None:
    """Return the steps from the fault or repair of `nodes` at this time to what it has led to, before the next one.

    That is an overwritten entry, or else a new leader, a node that has caught up, or the last attempt at an election.
    """
    start = _find_first(
        history,
        history.position_at(time - SAME_COMMAND_S) + 1,
        min(until, history.position_at(time + SAME_COMMAND_S)),
        lambda step: step.cause in FAULT_CAUSES,
    )
    if start is None or not history.states_at(until):
        return None
    following = _find_first(
        history, start, until, lambda step: step.cause in FAULT_CAUSES and step.time > time + SAME_COMMAND_S
    )
    last = until if following is None else following - 1
    if repair := find_repair(history, last, start):
        return Passage(start, repair.end)
    outcomes = (
        _find_first(history, start, last, lambda step: is_win(history, step)),
        _find_catch_up(history, start, last, nodes),
        _find_last(history, last, lambda step: bool(_term_at_stake(step)), start),
        _find_first(history, start, last, lambda step: any(message.is_lost for message in step.sent)),
    )
    return Passage(start, next((end for end in outcomes if end is not None), start))


def _find_catch_up(history: StepHistory, start: int, last: int, nodes: Collection[str]) -> int | None:
    """Return where one of these nodes first has the entries that were committed without it."""
    states = history.states_at(start)
    goal = max((state.commit for state in states.values()), default=math.inf)
    behind = {name for name in nodes if name not in states or states[name].last < goal}
    return _find_first(
        history, start, last, lambda step: step.node in behind and step.state is not None and step.state.last >= goal
    )
