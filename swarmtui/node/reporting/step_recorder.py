"""Records this manager's Raft steps in a bounded queue, whether anybody watches or not.

Most inputs of an idle manager are heartbeats that repeat the last one. They change nothing but a timer, and are no
steps. Under heavy load the steps are only counted, until the load ends or an election begins.

A sender gives a serial number to each message that it records. That tells the receiver to record it too.
"""

import time
from collections import deque
from collections.abc import Callable, Sequence

from msgspec import Struct

from swarmtui.node.reporting.refusals import in_real_time
from swarmtui.raft import inputs
from swarmtui.raft import messages as raft
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Effect, Narrate, Refused, RoleChanged, Send
from swarmtui.raft.entries import Entry
from swarmtui.steps.capture import log_terms, members_of, message_of, reason_in, state_of
from swarmtui.steps.step import STAMPS_PER_S, Cause, Message, NodeState, Power, Role, Step

STEPS_KEPT = 1000
STEPS_PER_S_MAX = 400  # on average; a burst may have STEPS_KEPT
GAP_S = 0.25  # under heavy load, the state is recorded this often
GAP_ENTRIES_MIN = 5  # the load has ended once fewer entries are appended in that time
ELECTION_STEPS = 200  # what may be recorded right after a gap, which is enough for an election
DISCARDED_KEPT = 20
VISIBLE_DELAY_S = 0.05

_CAUSES: dict[type, Cause] = {
    inputs.Received: Cause.MESSAGE,
    inputs.TimeoutAsked: Cause.TIMEOUT,
    inputs.CampaignAsked: Cause.TIMEOUT,
    inputs.LeaderLost: Cause.LEADER_LOST,
    inputs.Reachable: Cause.CONNECTED,
    inputs.Proposed: Cause.WRITE,
    inputs.Written: Cause.DISK,
    inputs.Applied: Cause.APPLY,
    inputs.MembersAsked: Cause.MEMBERS,
    inputs.TransferAsked: Cause.TRANSFER,
    inputs.SnapshotTaken: Cause.SNAPSHOT_TAKEN,
    inputs.SnapshotInstalled: Cause.SNAPSHOT_INSTALLED,
}
_ELECTION_MESSAGES = (raft.VoteRequest, raft.VoteReply, raft.TimeoutNow)
_READ_MESSAGES = (raft.ReadRequest, raft.ReadReply)

Post = Callable[[raft.AnyMessage], float | None]
"""Queues a message. Returns the real seconds for which it is delayed, or None if it was dropped."""


class _Input(Struct):
    """An input whose effects have not been carried out yet. In the next drain, they begin at `first_effect`."""

    input: inputs.Input | None
    stamp: int
    first_effect: int = 0
    # These are set once the next input follows.
    end_of_effects: int | None = None
    state: NodeState | None = None


class _LastSent(Struct, frozen=True):
    content: tuple[int, ...] | None
    heartbeat: tuple[int, ...] | None  # the content of a heartbeat that would add nothing to it
    is_lost: bool


class _Gap(Struct, frozen=True):
    """The start of a time in which steps are only counted."""

    time: float
    last_index: int
    role: object


class StepRecorder:
    """Sits between the driver and the core. After each drain, the driver calls `send` for each message, then `finish`.

    `on_change` is called after each new step and each heartbeat in `heartbeats`.
    """

    def __init__(self, core: RaftCore, name: str) -> None:
        self.steps: deque[Step] = deque(maxlen=STEPS_KEPT)
        self.heartbeats: dict[str, tuple[float, Message]] = {}  # the latest slow one to each peer
        self.discarded: deque[Entry] = deque(maxlen=DISCARDED_KEPT)  # so that they can still be described
        self.on_change: Callable[[], None] = lambda: None
        self._core = core
        self._name = name
        self._stamp = 0
        self._number = 0
        self._inputs: list[_Input] = []
        self._sent: dict[int, Message] = {}  # the copies of this drain's recorded messages, by the original's `id`
        self._last_sent: dict[str, _LastSent] = {}
        self._allowance = float(STEPS_KEPT)
        self._allowance_at = time.time()
        self._gap: _Gap | None = None
        # The parts of the state that rarely change.
        self._elected_by: tuple[str, ...] = ()
        self._terms = log_terms(core.log)
        self._configuration = core.members.current
        self._members = members_of(self._configuration)
        self._state = self._capture_state()
        self._record(Step(name, self._next_stamp(), Cause.START, state=self._state, power=Power.RUNNING))

    def _next_stamp(self, after: int = 0) -> int:
        self._stamp = max(self._stamp + 1, after + 1, int(time.time() * STAMPS_PER_S))
        return self._stamp

    def _capture_state(self) -> NodeState:
        core = self._core
        log = core.log
        # Two logs that end in the same term begin each of their terms at the same index (the Log Matching Property).
        if not self._terms or self._terms[-1][1] != log.last_term:
            self._terms = log_terms(log)
        if core.members.current is not self._configuration:
            self._configuration = core.members.current
            self._members = members_of(self._configuration)
        return state_of(core, self._terms, self._members, self._elected_by)

    # ---- inputs ----

    def feed(self, core_input: inputs.Input, now: float) -> None:
        core = self._core
        first_effect = core.effect_count
        if self._inputs:
            self._inputs[-1].end_of_effects = first_effect
            self._inputs[-1].state = self._capture_state()
        message = core_input.message if type(core_input) is inputs.Received else None
        if self._gap is not None and isinstance(message, _ELECTION_MESSAGES):
            self._end_gap()
            self._record_state()
        core.feed(core_input, now)
        if self._gap is not None and core.role is not self._gap.role:
            self._end_gap()
        if self._gap is None:
            self._inputs.append(_Input(core_input, self._next_stamp(message.serial if message else 0), first_effect))

    # ---- effects ----

    def send(self, message: raft.AnyMessage, post: Post) -> None:
        """Post a message. It is recorded unless both its content and its fate repeat those of the last one."""
        if self._gap is not None or isinstance(message, _READ_MESSAGES):
            post(message)
            return
        if not self._inputs:
            self._inputs.append(_Input(None, self._next_stamp()))
        content = _content(message)
        last = self._last_sent.get(message.target)
        is_repeat = last is not None and content is not None and content in (last.content, last.heartbeat)
        was_lost = last is not None and last.is_lost
        if not is_repeat or was_lost:
            message.serial = self._next_stamp()
        delay_s = post(message)
        is_lost = delay_s is None
        self._last_sent[message.target] = _LastSent(content, _next_heartbeat(message), is_lost)
        if not is_repeat or is_lost != was_lost:
            self._sent[id(message)] = self._copy(message, delay_s)
        elif delay_s is not None and delay_s >= VISIBLE_DELAY_S and type(message) is raft.Append:
            self.heartbeats[message.target] = time.time(), self._copy(message, delay_s)
            self.on_change()

    def _copy(self, message: raft.AnyMessage, delay_s: float | None = 0.0) -> Message:
        name = self._core.name
        copy = message_of(message, name(message.source), name(message.target))
        if type(message) is raft.VoteReply and message.why is not None:
            copy.why = str(in_real_time(message.why))
        copy.is_lost = delay_s is None
        copy.delay_s = delay_s or 0.0
        return copy

    def finish(self, effects: Sequence[Effect]) -> None:
        """Record the steps of the inputs that led to these effects. The last one gets those that the drain added."""
        if self._gap is not None:
            self._continue_gap(self._gap)
            return
        for fed in self._inputs:
            self._finish_input(fed, effects[fed.first_effect : fed.end_of_effects])
        self._inputs.clear()
        self._sent.clear()
        if self._allowance < 0:
            self._gap = _Gap(time.time(), self._core.log.last, self._core.role)

    def _finish_input(self, fed: _Input, effects: Sequence[Effect]) -> None:
        sent = []
        explaining: list[Effect] = []
        for effect in effects:
            if type(effect) is Send:
                if copy := self._sent.get(id(effect.message)):
                    sent.append(copy)
            elif type(effect) is RoleChanged:
                self._elected_by = effect.votes
                explaining.append(effect)
            elif type(effect) is Narrate:
                self.discarded.extend(effect.entries)
                explaining.append(effect)
            elif type(effect) is Refused:
                explaining.append(effect)
        before = self._state
        state = fed.state or self._capture_state()
        if state.role == Role.LEADER:  # it may have been captured before the votes were known
            state.votes = self._elected_by
        self._state = state
        message = fed.input.message if type(fed.input) is inputs.Received else None
        why = reason_in(explaining) if explaining else None
        if not (sent or why or state != before or (message is not None and message.serial)):
            return
        step = Step(self._name, fed.stamp, _cause(fed.input, state), state=state, sent=tuple(sent))
        if message is not None:
            step.received = self._copy(message)
        if why is not None:
            step.rule = why.rule
            step.why = str(in_real_time(why))
        self._record(step)

    def _record(self, step: Step) -> None:
        self._number += 1
        step.number = self._number
        self.steps.append(step)
        now = step.time
        earned = max(0.0, now - self._allowance_at) * STEPS_PER_S_MAX
        self._allowance = min(STEPS_KEPT, self._allowance + earned) - 1
        self._allowance_at = now
        self.on_change()

    # ---- heavy load ----

    def _continue_gap(self, gap: _Gap) -> None:
        core = self._core
        now = time.time()
        if abs(now - gap.time) < GAP_S:
            return
        self._end_gap()
        self._record_state()
        if core.log.last - gap.last_index >= GAP_ENTRIES_MIN:
            self._gap = _Gap(now, core.log.last, core.role)

    def _end_gap(self) -> None:
        self._gap = None
        self._last_sent.clear()
        self._number += 1  # the jump shows that steps are missing
        self._allowance = max(self._allowance, ELECTION_STEPS)

    def _record_state(self) -> None:
        self._state = self._capture_state()
        self._record(Step(self._name, self._next_stamp(), Cause.GAP, state=self._state))


def _content(message: raft.AnyMessage) -> tuple[int, ...] | None:
    """Return what a message says, or None for a kind that is never a mere repetition."""
    if type(message) is raft.Append:
        return message.term, message.previous_index, len(message.entries), message.commit
    if type(message) is raft.AppendReply and message.accepted:
        return message.term, message.match
    if type(message) is raft.SnapshotChunk:
        return message.term, -message.mark.index
    if type(message) is raft.SnapshotReply and not message.installed:
        return message.term, -message.index
    return None


def _next_heartbeat(message: raft.AnyMessage) -> tuple[int, ...] | None:
    if type(message) is not raft.Append:
        return None
    return message.term, message.previous_index + len(message.entries), 0, message.commit


def _cause(core_input: inputs.Input | None, state: NodeState) -> Cause:
    if type(core_input) is inputs.Tick:
        return Cause.HEARTBEAT if state.role == Role.LEADER and len(state.members.voters) > 1 else Cause.TIMEOUT
    return _CAUSES.get(type(core_input), Cause.OTHER)
