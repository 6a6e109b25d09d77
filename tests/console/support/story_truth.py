"""Compares a story with what the virtual cluster's nodes really sent, received, stored and ran.

The truth is taken from the inputs and effects of each Raft core and from the processes, which no console sees.
"""

import math
import re
import time
from collections import defaultdict

import pytest

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.stories.story import Phase, Step, Story, TaskStage
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Send
from swarmtui.raft.inputs import Received
from swarmtui.raft.leader import Leader
from swarmtui.raft.messages import Append, AppendReply, SnapshotChunk, VoteReply, VoteRequest
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

ELECTION_MESSAGE_S = 2.0  # an election's messages arrive within this time of their step
OUTCOME_STATES = {"completed": " completed:", "paused": "paused:", "was rolled back": " rollback_completed:"}
MARK_DELAY_S = 0.2  # a node reports its log within this time of a change


class Wiretap:
    """Records each Raft message with its time, by (source, target), and each commit by (node, index, term).

    `terms` has each (time, term) of a log's entry by (node, index), and `voters` the voters by (index, term).
    `depositions` has the name and the time of each leader that became a follower, and whether it saw a new term.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.sent = defaultdict(list)
        self.received = defaultdict(list)
        self.committed_at = {}
        self.terms = defaultdict(list)
        self.voters = {}
        self.led_terms = set()
        self.depositions = []
        self._log_ends = {}
        self._names = {}  # by Raft ID; a manager that is behind does not know the name of a new member
        feed = RaftCore.feed
        drain = RaftCore.drain

        def tapped_feed(core, event, now):
            if isinstance(event, Received):
                self._note(self.received, core, event.message)
            led_term = core.term if isinstance(core.role, Leader) else 0
            feed(core, event, now)
            if led_term and not isinstance(core.role, Leader):
                self.depositions.append((core.name(core.node_id), time.time(), core.term > led_term))

        def tapped_drain(core):
            effects = drain(core)
            for effect in effects:
                if isinstance(effect, Send):
                    self._note(self.sent, core, effect.message)
            self._note_log(core)
            for index in range(core.log.commit, core.log.base, -1):
                key = core.name(core.node_id), index, core.log.term_at(index)
                if key in self.committed_at:
                    break
                self.committed_at[key] = time.time()
            return effects

        monkeypatch.setattr(RaftCore, "feed", tapped_feed)
        monkeypatch.setattr(RaftCore, "drain", tapped_drain)

    def _note_log(self, core) -> None:
        name = core.name(core.node_id)
        log = core.log
        last, commit = self._log_ends.get(name, (0, 0))
        self._log_ends[name] = log.last, log.commit
        for index in range(min(commit, log.commit) + 1, max(last, log.last) + 1):
            term = log.term_at(index) or 0
            history = self.terms[name, index]
            if not history or history[-1][1] != term:
                history.append((time.time(), term))
            if term and (index, term) not in self.voters:
                self.voters[index, term] = {member.name for member in core.members.entry_at(index)[1].voters}
        if isinstance(core.role, Leader):
            self.led_terms.add(core.term)

    def terms_around(self, name: str, index: int, moment: float) -> set[int]:
        """Return the terms of the entries that a node had at this index and about this time. 0 stands for none."""
        history = [(-math.inf, 0), *self.terms[name, index]]
        before = [term for at, term in history if at <= moment - MARK_DELAY_S]
        return {before[-1], *(term for at, term in history if abs(at - moment) <= MARK_DELAY_S)}

    def has_answered(self, follower: str, leader: str, index: int, term: int, by: float) -> bool:
        timed = self.received[follower, leader]
        return any(at < by and acknowledges(message, index, term) for at, message in timed)

    def _note(self, table, core, message) -> None:
        self._names |= core.members.names
        source, target = (self._names.get(id, id) for id in (message.source, message.target))
        table[source, target].append((time.time(), message))


def carries(message, index: int, term: int) -> bool:
    return isinstance(message, Append) and any((entry.index, entry.term) == (index, term) for entry in message.entries)


def acknowledges(message, index: int, term: int) -> bool:
    return isinstance(message, AppendReply) and message.term == term and message.match >= index


def is_message_of_catch_up(message, name: str, step: Step) -> bool:
    last = int(step.exchanges[0].detail.removeprefix("up to "))
    match name, message:
        case "AppendEntries", Append():
            return message.previous_index + len(message.entries) >= last
        case "InstallSnapshot", SnapshotChunk():
            return message.mark.index == last
        case "stored", AppendReply():
            return message.accepted and message.match >= last
    return False


def is_drawn_message(message, at: float, name: str, arrow: Arrow, step: Step, tap: Wiretap) -> bool:
    """Whether a real message, sent or received at this time, is what the arrow with this name claims."""
    entry = step.scene.entry
    if step.phase is Phase.CATCH_UP:
        return at <= step.moment and is_message_of_catch_up(message, name, step)
    match name, message:
        case "AppendEntries", Append() if step.phase is Phase.REPAIR:
            return bool(message.entries) and at <= step.moment and (entry is None or message.term > entry.term)
        case "AppendEntries", Append():
            return message.term == entry.term and carries(message, entry.index, entry.term)
        case "stored", AppendReply():
            committed_at = tap.committed_at[arrow.target, entry.index, entry.term]
            is_uncounted = step.phase is Phase.COMMIT and step.scene.notes[arrow.source][0] == "has it too"
            is_in_order = at >= committed_at if is_uncounted else at <= committed_at
            return acknowledges(message, entry.index, entry.term) and (
                is_in_order or arrow.delivery is Delivery.UNKNOWN
            )
        case "committed", Append():
            return message.term == entry.term and message.commit >= entry.index
        case _, VoteRequest() if abs(at - step.moment) < ELECTION_MESSAGE_S:
            return name == ("PreVote" if message.pre else "RequestVote")
        case _, VoteReply() if abs(at - step.moment) < ELECTION_MESSAGE_S:
            return name == f"{'pre-' * message.pre}vote {'granted' if message.granted else 'refused'}"
    return False


def check_arrow(name: str, arrow: Arrow, step: Step, tap: Wiretap) -> None:
    def times_in(table) -> list[float]:
        timed = table[arrow.source, arrow.target]
        return [at for at, message in timed if is_drawn_message(message, at, name, arrow, step, tap)]

    assert times_in(tap.received if arrow.delivery is Delivery.ARRIVED else tap.sent), (name, arrow, step)
    if arrow.delivery is Delivery.LOST:
        assert len(times_in(tap.received)) < len(times_in(tap.sent)), (name, arrow, step)


def check_copies(story: Story, step: Step, tap: Wiretap) -> None:
    entry = step.scene.entry
    for name, state in entry.states.items():
        if rival := entry.rivals.get(name):
            assert not step.moment or rival.term in tap.terms_around(name, entry.index, step.moment), (name, step)
            assert rival.state is not EntryState.COMMITTED or (name, entry.index, rival.term) in tap.committed_at
        elif state is EntryState.MISSING and step.moment:
            assert 0 in tap.terms_around(name, entry.index, step.moment), (name, step)
        elif state is EntryState.CONFLICTING:
            assert entry.term in tap.terms_around(name, entry.index, step.moment), (name, step)
        elif state is EntryState.UNANSWERED and step.phase in (Phase.REPLICATE, Phase.COMMIT):
            committed_at = tap.committed_at[story.leader, entry.index, entry.term]
            assert not tap.has_answered(name, story.leader, entry.index, entry.term, committed_at), (name, step)
            assert name in tap.voters[entry.index, entry.term], (name, step)
        elif state is EntryState.COMMITTED:
            assert (name, entry.index, entry.term) in tap.committed_at, (name, step)
        elif state is EntryState.UNCOMMITTED and name != story.leader:
            received = (
                message for (_, target), timed in tap.received.items() if target == name for _, message in timed
            )
            assert any(carries(message, entry.index, entry.term) for message in received), (name, step)
    if step.phase is Phase.LEAD:
        assert entry.index == min(index for _, index, term in tap.committed_at if term == entry.term), step
    voters = tap.voters[entry.index, entry.term]
    for count in re.findall(r"\d of (\d)", " ".join(note for note, _ in step.scene.notes.values())):
        assert int(count) == len(voters), step
    if step.phase is Phase.MEMBERS:
        named, _, needed = step.text.partition("so a majority is ")
        assert (set(re.findall(r"n\d", named)), needed) == (voters, f"{len(voters) // 2 + 1} of {len(voters)}"), step
    if step.phase in (Phase.CONFLICT, Phase.REPAIR):
        assert not any(key[1:] == (entry.index, entry.term) for key in tap.committed_at), step


def check_task(story: Story, step: Step, world: World, tap: Wiretap) -> None:
    """Check that the process ran on that node, and that the other end of each arrow led at about that time."""
    for shown in step.scene.tasks:
        if shown.stage is TaskStage.RUNNING:
            assert process_of(shown.id, world).node == shown.node, step
    node = step.scene.task(story.task.new_id).node
    for arrow in (arrow for exchange in step.exchanges for arrow in exchange.arrows):
        (leader,) = {arrow.source, arrow.target} - {node}
        sent = (item for (source, _), timed in tap.sent.items() if source == leader for item in timed)
        assert any(isinstance(message, Append) and abs(at - step.moment) < 1 for at, message in sent), step


def process_of(task_id: str, world: World) -> TaskProcess | None:
    return next((task for task in world.tasks if task_id in task.environment["SWARMTUI_TASK"]), None)


def check_update(story: Story, world: World) -> None:
    """Check the order of the old process's end and the new one's start, and the outcome."""
    old = process_of(story.task.old_id, world)
    new = process_of(story.task.new_id, world)
    stop = next((number for number, step in enumerate(story.steps) if step.phase is Phase.STOP), None)
    start = next((number for number, step in enumerate(story.steps) if step.phase is Phase.RUN), None)
    if old and new and stop is not None and start is not None:
        assert (stop < start) == (old.ended_at <= new.started_at), story
        assert ("ends first" in story.steps[stop].why) == (stop < start), story
        shown = story.steps[stop].scene.task(story.task.old_id)
        assert (shown.node, shown.stage) == (old.node, TaskStage.FAILED if old.process.status == 1 else TaskStage.ENDED)
    outcome = story.steps[-1]
    for words, state in OUTCOME_STATES.items():
        if outcome.is_timed and words in outcome.text:
            assert any(event.time == outcome.moment and state in event.text for event in world.events), outcome


def check_story(story: Story, world: World, tap: Wiretap) -> None:
    if story.task is not None and story.task.is_update and story.task.new_id:
        check_update(story, world)
    for step in story.steps:
        if step.scene.entry is not None:
            check_copies(story, step, tap)
        if step.phase is Phase.RUN:
            check_task(story, step, world, tap)
            continue
        for exchange in step.exchanges:
            for arrow in exchange.arrows:
                check_arrow(exchange.text, arrow, step, tap)
