"""Under random faults, every story agrees with what the virtual cluster's nodes really sent, received and ran.

The truth is taken from the inputs and effects of each Raft core and from the processes, which no console sees.
"""

from __future__ import annotations

import contextlib
import random
import time
from collections import Counter, defaultdict

import pytest
import trio

from swarmtui.console.drawing.ink import line_width, to_ascii
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.panes.story_pane import story_rows
from swarmtui.console.stories.catalogue import NoStory, election_story, entry_story, fault_story
from swarmtui.console.stories.entry_facts import entries_at
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Step, Story, StoryFrame, TaskStage
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Send
from swarmtui.raft.inputs import Received
from swarmtui.raft.messages import Append, AppendReply, VoteReply, VoteRequest
from tests.console.support.story_console import story_console
from tests.system.virtual.world import World, simulate

COMMANDS_PER_RUN = 7
SIZES = ((40, 8), (78, 20), (158, 44))
ELECTION_MESSAGE_S = 2.0  # an election's messages arrive within this time of their step


class Wiretap:
    """Records each Raft message with its time, by (source, target), and each commit by (node, index, term)."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.sent = defaultdict(list)
        self.received = defaultdict(list)
        self.committed_at = {}
        feed = RaftCore.feed
        drain = RaftCore.drain

        def tapped_feed(core, event, now):
            if isinstance(event, Received):
                self._note(self.received, core, event.message)
            feed(core, event, now)

        def tapped_drain(core):
            effects = drain(core)
            for effect in effects:
                if isinstance(effect, Send):
                    self._note(self.sent, core, effect.message)
            for index in range(core.log.commit, core.log.base, -1):
                key = core.name(core.node_id), index, core.log.term_at(index)
                if key in self.committed_at:
                    break
                self.committed_at[key] = time.time()
            return effects

        monkeypatch.setattr(RaftCore, "feed", tapped_feed)
        monkeypatch.setattr(RaftCore, "drain", tapped_drain)

    @staticmethod
    def _note(table, core, message) -> None:
        table[core.name(message.source), core.name(message.target)].append((time.time(), message))


def carries(message, index: int, term: int) -> bool:
    return isinstance(message, Append) and any((entry.index, entry.term) == (index, term) for entry in message.entries)


def is_drawn_message(message, at: float, name: str, arrow: Arrow, step: Step, tap: Wiretap) -> bool:
    """Whether a real message, sent or received at this time, is what the arrow with this name claims."""
    entry = step.scene.entry
    match name, message:
        case "AppendEntries", Append() if step.phase is Phase.REPAIR:
            return bool(message.entries) and at <= step.moment and (entry is None or message.term > entry.term)
        case "AppendEntries", Append():
            return message.term == entry.term and carries(message, entry.index, entry.term)
        case "stored", AppendReply():
            is_in_time = at <= tap.committed_at[arrow.target, entry.index, entry.term]
            return message.term == entry.term and message.match >= entry.index and is_in_time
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
        if state is EntryState.COMMITTED:
            assert (name, entry.index, entry.term) in tap.committed_at, (name, step)
        elif state is EntryState.UNCOMMITTED and name != story.leader:
            received = (
                message for (_, target), timed in tap.received.items() if target == name for _, message in timed
            )
            assert any(carries(message, entry.index, entry.term) for message in received), (name, step)
    if step.phase is Phase.LEAD:
        assert entry.index == min(index for _, index, term in tap.committed_at if term == entry.term), step
    if step.phase is Phase.REPAIR:
        assert not any(key[1:] == (entry.index, entry.term) for key in tap.committed_at), step


def check_task(story: Story, step: Step, world: World, tap: Wiretap) -> None:
    """Check that the process ran on that node, and that the other end of each arrow led at about that time."""
    node, _ = step.scene.task
    assert [task.node for task in world.tasks if story.task.new_id in task.environment["SWARMTUI_TASK"]] == [node]
    for arrow in (arrow for exchange in step.exchanges for arrow in exchange.arrows):
        (leader,) = {arrow.source, arrow.target} - {node}
        sent = (item for (source, _), timed in tap.sent.items() if source == leader for item in timed)
        assert any(isinstance(message, Append) and abs(at - step.moment) < 1 for at, message in sent), step


def check_story(story: Story, world: World, tap: Wiretap) -> None:
    for step in story.steps:
        if step.scene.entry is not None:
            check_copies(story, step, tap)
        if step.scene.task is not None and step.scene.task[1] is TaskStage.RUNNING:
            check_task(story, step, world, tap)
            continue
        for exchange in step.exchanges:
            for arrow in exchange.arrows:
                check_arrow(exchange.text, arrow, step, tap)


def check_drawing(story: Story, reports: Reports, dice: random.Random) -> None:
    position = dice.randrange(len(story.steps))
    frame = StoryFrame(story, position, dice.choice((0.0, 0.5, 1.0)) if story.steps[position].is_animated else 1.0)
    width, height = dice.choice(SIZES)
    lines = story_rows(frame, reports.snapshot, width, height)
    assert len(lines) == height
    assert max(map(line_width, lines)) <= width
    text = "".join(text for line in lines for text, _ in line)
    assert to_ascii(text).count("?") == text.count("?")


def all_stories(reports: Reports, first_index: int) -> list[Story]:
    stories = [fault_story(event, reports) for event in reports.events if is_fault_or_repair(event)]
    with contextlib.suppress(NoStory):
        stories.append(election_story(reports))
    for index in range(first_index, reports.log.last_index + 1):
        stories += [entry_story(index, reports, term) for term in entries_at(index, reports)]
    return stories


def random_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    one, other = dice.sample([f"n{number + 1}" for number in range(managers)], 2)
    leader = world.leader or one
    write = f"offer {leader} colour {dice.randrange(1000)}"
    choices = [
        [write],
        [f"kill --yes {leader}"],
        [f"kill --yes {one}", write],
        [f"pause --yes {one}", write],
        [f"partition --yes {leader}", write],
        [f"cut --yes {one} {other} --one-way", write],
        [f"drain --yes {one}"],
        [f"service scale --detach web={dice.randrange(3, 9)}"],
        ["raft snapshot"],
        *[["heal"]] * 3,
    ]
    return dice.choice(choices)


def check_seed(seed: int) -> Counter[Phase]:
    """Return how many steps of each phase were checked."""
    dice = random.Random(seed)
    managers = dice.choice((3, 5))
    checked = Counter()

    async def scenario(world: World) -> None:
        async with story_console(world, managers, hurry=dice.random() < 0.3) as console:
            first_index = console.reports.log.last_index
            for _ in range(COMMANDS_PER_RUN):
                for line in random_commands(world, managers, dice):
                    await world.run(line)
                await trio.sleep(dice.choice((0.05, 1, 3, 8)))
                reports = console.reports
                for story in all_stories(reports, first_index):
                    check_story(story, world, tap)
                    check_drawing(story, reports, dice)
                    checked.update(step.phase for step in story.steps)

    with pytest.MonkeyPatch.context() as monkeypatch:
        tap = Wiretap(monkeypatch)
        simulate(scenario, seed)
    return checked


@pytest.mark.slow
def test_every_kind_of_step_is_true():
    checked = sum(map(check_seed, (2, 5, 8)), Counter())
    assert set(checked) == set(Phase)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(100))
def test_the_stories_of_many_runs_are_true(seed):
    assert check_seed(seed)
