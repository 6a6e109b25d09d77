"""Compares the managers' steps with what their Raft cores really were, sent and received."""

from collections import Counter, defaultdict

import pytest

from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Send
from swarmtui.raft.inputs import Received
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Cause, NodeState, Step

TERMS_COMPARED = 20


def state_of_core(core: RaftCore) -> tuple:
    log = core.log
    terms = tuple(entry.term for entry in log.between(max(log.first, log.last - TERMS_COMPARED + 1), log.last))
    progress = {core.name(id): peer.match for id, peer in core.progress.items()}
    voters = {core.name(id) for id in core.members.voters}
    indexes = log.first, log.last, log.durable, log.commit, core.applied
    return core.role.kind.value, core.term, core.name(core.vote), indexes, terms, progress, voters


def state_of_step(state: NodeState) -> tuple:
    terms = tuple(map(state.term_at, range(max(state.first, state.last - TERMS_COMPARED + 1), state.last + 1)))
    progress = {name: match for name, _, match in state.progress}
    voters = {*state.members.voters, *state.members.outgoing}
    indexes = state.first, state.last, state.durable, state.commit, state.applied
    return state.role, state.term, state.vote, indexes, terms, progress, voters


class Wiretap:
    """Records each core's states, and counts the messages by their source, target and term."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.states = defaultdict(list)  # by core, after each input and each drain, without repetitions
        self.sent = Counter()
        self.received = Counter()
        self.names = {}  # by Raft ID; a manager that is behind does not know the name of a new member
        feed = RaftCore.feed
        drain = RaftCore.drain

        def tapped_feed(core, event, now):
            self._note_state(core)
            feed(core, event, now)
            self._note_state(core)
            if isinstance(event, Received):
                self.received[event.message.source, event.message.target, event.message.term] += 1

        def tapped_drain(core):
            effects = drain(core)
            self._note_state(core)
            messages = (effect.message for effect in effects if isinstance(effect, Send))
            self.sent.update((message.source, message.target, message.term) for message in messages)
            return effects

        monkeypatch.setattr(RaftCore, "feed", tapped_feed)
        monkeypatch.setattr(RaftCore, "drain", tapped_drain)

    def _note_state(self, core: RaftCore) -> None:
        self.names |= core.members.names
        state = state_of_core(core)
        if self.states[core][-1:] != [state]:
            self.states[core].append(state)

    def _by_name(self, counts: Counter) -> Counter:
        named = Counter()
        for (source, target, term), count in counts.items():
            named[self.names.get(source, source), self.names.get(target, target), term] += count
        return named

    def check(self, history: StepHistory) -> int:
        """Check every step, and return how many there are."""
        steps = [step for step in history.steps if step.state is not None]
        for run in _runs(steps):
            cores = (core for core in self.states if self.names.get(core.node_id) == run[0].node)
            assert any(_is_run_of(run, self.states[core]) for core in cores), run[0]

        def named(message) -> tuple:
            return *(self.names.get(end, end) for end in (message.source, message.target)), message.term

        assert not Counter(named(message) for step in steps for message in step.sent) - self._by_name(self.sent)
        assert not Counter(named(step.received) for step in steps if step.received) - self._by_name(self.received)
        for step in steps:
            for message in step.sent:
                arrival = history.arrival_of(message) if message.serial else None
                assert arrival is None or (arrival > step.key and not message.is_lost), (step, arrival)
        return len(steps)


def _runs(steps: list[Step]) -> list[list[Step]]:
    """Group the steps by the process that took them."""
    runs = []
    latest = {}
    for step in steps:
        if step.cause == Cause.START or step.node not in latest:
            runs.append([])
            latest[step.node] = runs[-1]
        latest[step.node].append(step)
    return runs


def _is_run_of(run: list[Step], true_states: list[tuple]) -> bool:
    """Whether the core went through the steps' states in their order, and through no other unless there is a gap.

    A drain can add one state to that of the input before it.
    """
    position = 0
    number = run[0].number - 1
    for step in run:
        state = state_of_step(step.state)
        if state not in true_states[position:]:
            return False
        found = true_states.index(state, position)
        if step is not run[0] and step.number == number + 1 and found - position > 2:
            return False
        position = found
        number = step.number
    return True
