"""The steps that a follower records of an election."""

import pytest

from swarmtui.node.reporting import step_recorder
from swarmtui.node.reporting.step_recorder import StepRecorder
from swarmtui.raft.effects import Send, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.inputs import Received, Written
from swarmtui.raft.messages import Append, VoteRequest
from swarmtui.steps.step import MessageKind
from tests.raft.raft_cluster import CLUSTER, RaftCluster

LATER_S = 60.0  # long enough for the follower to have lost its leader
REPLIES = [(False, MessageKind.VOTE_REPLY), (True, MessageKind.PRE_VOTE_REPLY)]


class Follower:
    """n1, to which n2 sends messages."""

    def __init__(self) -> None:
        self._core = RaftCluster().cores["n1"]
        self.recorder = StepRecorder(self._core, "n1")

    def receive(self, kind, now=0.0, **fields) -> None:
        self.recorder.feed(Received(kind(cluster=CLUSTER, source="n2", target="n1", **fields)), now)
        while True:
            effects = self._core.drain()
            for effect in effects:
                if isinstance(effect, Send):
                    self.recorder.send(effect.message, lambda message: 0.0)
            self.recorder.finish(effects)
            writes = [effect for effect in effects if isinstance(effect, Write)]
            if not writes:
                return
            self.recorder.feed(Written(writes[-1].sequence), now)

    def last_reply(self) -> tuple[str, bool]:
        reply = [message for step in self.recorder.steps for message in step.sent][-1]
        return reply.kind, reply.is_accepted


@pytest.mark.parametrize(("pre", "kind"), REPLIES)
@pytest.mark.parametrize(("last_index", "is_granted"), [(1, True), (0, False)])
@pytest.mark.parametrize("serial", [0, 7])
def test_a_step_says_whether_the_vote_was_granted(pre, kind, last_index, is_granted, serial):
    follower = Follower()
    follower.receive(VoteRequest, LATER_S, term=2, last_index=last_index, last_term=last_index, pre=pre, serial=serial)
    assert follower.last_reply() == (kind, is_granted)


@pytest.mark.parametrize(("pre", "kind"), REPLIES)
def test_a_vote_is_recorded_while_other_steps_are_only_counted(monkeypatch, pre, kind):
    monkeypatch.setattr(step_recorder, "STEPS_KEPT", 5)
    monkeypatch.setattr(step_recorder, "STEPS_PER_S_MAX", 0)
    monkeypatch.setattr(step_recorder, "GAP_S", float("inf"))
    follower = Follower()
    for index in range(2, 21):
        entries = (Entry(index, 1, EntryKind.NOOP, b""),)
        place = {"previous_index": index - 1, "previous_term": 1}
        follower.receive(Append, term=1, session=1, entries=entries, commit=1, **place)
    assert follower.recorder.steps[-1].state.last < 20
    follower.receive(VoteRequest, LATER_S, term=2, last_index=20, last_term=1, pre=pre)
    assert follower.last_reply() == (kind, True)
