"""Under random commands and faults, every story is true, and `I` and `i` never play an older one."""

import contextlib
import random
import re
import time
from collections import Counter

import pytest
import trio

from swarmtui.console.drawing.ink import line_width, to_ascii
from swarmtui.console.model import event_buffer
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.stories.catalogue import NoReplay, Replay, election_replay, entry_replay, fault_replay
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Kind, Phase, Story, StoryFrame
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.event_fields import is_spec_change
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.steps.passages import FAULT_CAUSES, is_campaign_start
from swarmtui.steps.words import entry_at
from tests.console.support import story_situations
from tests.console.support.late_stamps import (
    has_unordered_crash,
    has_unordered_fault,
    slot_order,
    with_late_stamps,
)
from tests.console.support.random_commands import (
    UPDATE,
    failing_commands,
    halting_commands,
    overwriting_commands,
    quorum_commands,
    random_commands,
)
from tests.console.support.story_actors import impossible_actions
from tests.console.support.story_console import CRASHES, StoryConsole, story_console
from tests.console.support.story_truth import check_story
from tests.console.support.story_turns import TurningPoints, check_cards
from tests.system.virtual.world import World, simulate

COMMANDS_PER_RUN = 7
SIZES = ((40, 8), (78, 20), (158, 44))
FEW_EVENTS = 25
SEEDS_TRIED = 20
FAULT = "A (fault|takeover|lost quorum)"
NOTHING = "no story"
SCALE_BY_ONE = "service scale --detach web={replicas}"

COMMANDS = {
    "kv put colour {number}": "A write: put colour = {number}",
    "kv cas key{number} 0 1": "A write: put key{number} = 1",
    "kv write a {number} b 2": "A write: atomic write: put a = {number}",
    "kv delete colour": "A write: remove key colour",
    "offer {leader} colour {number}": "A write: put colour = {number}",
    "secret create s{number} cluster.toml": "A write: create secret s{number}",
    "config create c{number} cluster.toml": "A write: create config c{number}",
    "node update --label-add a={number} {one}": "A write: node {one}",
    "service scale --detach web={replicas}": "A (change|write): (service )?web",
    f"{UPDATE} web": "A (change|write): (service )?web",
    f"{UPDATE} --update-order start-first --update-parallelism 2 web": "A (change|write): (service )?web",
    "service rollback --detach web": "A (rollback|change|write): (service )?web",
    "restart --yes web": "A (change|write): (service )?web",
    "service create --detach --name job{number} sleep 60": "A (change|write): (create service )?job{number}",
    "service rebalance --detach web": "A (change|write): (service )?web",
    "drain --yes {one}": "A (change|write): (drain |node ){one}",
    "activate {one}": "A (change|write): (node )?{one}",
    "node promote {worker}": "A change of the members: .*{worker}|A write: node {worker}",
    "node demote {one}": "A change of the members|A write: node {one}",
    "raft transfer {one}": "A takeover",
    "timeout {one}": "A takeover",
    "kill --yes {leader}": FAULT,
    "kill --yes web.1": FAULT,
    "pause --yes {one}": FAULT,
    "restart --yes {one}": FAULT,
    "partition --yes {leader}": FAULT,
    "cut --yes {one} {other}": FAULT,
    "link {one} {other} delay=20ms": FAULT,
    "undo": FAULT,
    "heal": FAULT,
    "swarm join --name x{number}": "A write: create node x{number}",
    "node rm --force --yes {last}": "A (write|change)",
    "pace 1": NOTHING,
    "fill 5": NOTHING,
    "raft snapshot": NOTHING,
}
"""Each kind of command, and the subject of what `I` may play after it."""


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
    replays = [fault_replay(event, reports) for event in reports.events if is_fault_or_repair(event)]
    with contextlib.suppress(NoReplay):
        replays.append(election_replay(reports))
    changes = {event.index for event in reports.events if is_spec_change(event) and event.index >= first_index}
    replays += [entry_replay(index, reports) for index in sorted(changes)]
    return [replay.story for replay in replays if replay.story is not None]


def of_changes(stories: list[Story]) -> list[Story]:
    return [story for story in stories if story.kind not in (Kind.FAULT, Kind.LOST_QUORUM)]


def check_late_stamps(stories: list[Story], reports: Reports, first_index: int, dice: random.Random) -> None:
    """Check that causes come first, also if the reports are stamped late. `stories` are those of the true times."""
    late = with_late_stamps(reports, dice)
    assert in_causal_order(late.events) == late.events
    late_stories = all_stories(late, first_index)
    if has_unordered_fault(reports):
        stories = of_changes(stories)
        late_stories = of_changes(late_stories)
    for story, late_story in zip(stories, late_stories, strict=True):
        assert set(slot_order(late_story)) == set(slot_order(story)), late_story
        assert slot_order(late_story) == slot_order(story) or has_unordered_crash(story, late), late_story


def in_turn(*lines: str):
    """Return a source of commands that gives these lines, one after another."""
    remaining = iter(lines)
    return lambda world, managers, dice: [next(remaining).format(leader=world.leader)]


def check_seed(seed: int, commands=random_commands, waits_s=(0.05, 1, 3, 8), situation=None) -> Counter[Phase]:
    """Return how many steps of each phase were checked. A run that never meets its `situation` counts none."""
    dice = random.Random(seed)
    managers = dice.choice((3, 5))
    stamp_dice = random.Random(seed)
    checked = Counter()

    async def scenario(world: World) -> None:
        async with story_console(world, managers, hurry=dice.random() < 0.3) as console:
            first_index = world.store.index
            turning_points = TurningPoints(world)
            drawn = []
            has_occurred = situation is None
            for _ in range(COMMANDS_PER_RUN):
                for line in commands(world, managers, dice):
                    await world.run(line)
                await trio.sleep(dice.choice(waits_s))
                reports = console.reports
                stories = all_stories(reports, first_index)
                turning_points.check(stories)
                for story in stories:
                    check_story(story, world)
                    check_drawing(story, reports, dice)
                    if story not in drawn:
                        check_cards(story, console.timeline)
                        assert not list(impossible_actions(story, console.timeline))
                        drawn.append(story)
                    checked.update(step.phase for step in story.steps)
                check_late_stamps(stories, reports, first_index, stamp_dice)
                has_occurred = has_occurred or situation(stories, reports)
            if not has_occurred:
                checked.clear()

    simulate(scenario, seed)
    return checked


def press(console: StoryConsole, key: str) -> Replay | None:
    try:
        return console.press(key)
    except NoReplay as error:
        if error.__cause__ is not None:
            raise
        return None


def subject_of(replay: Replay, console: StoryConsole) -> str:
    """Return the title of a change's story, or say what the replay's steps begin with."""
    if replay.passage is None:
        return replay.story.title
    history = console.reports.steps
    first = history.steps[replay.passage.start]
    last = history.steps[replay.passage.end]
    if first.cause in FAULT_CAUSES:
        return "A fault"
    if is_campaign_start(first):
        return "A takeover"
    if last.state.members != history.state_before(last).members:
        return f"A change of the members: {' '.join(last.state.members.names)}"
    return f"A write: {entry_at(first.state.last, first.state, history.entries).text}"


async def check_keys_after(command: str, console: StoryConsole, dice: random.Random) -> Replay | None:
    """Run a command, check what `I` and `i` play, and return the replay of `I`."""
    world = console.console.world
    snapshot = console.reports.snapshot
    names = [node.name for node in snapshot.nodes]
    candidates = names[:-1] if len(names) > 2 else names * 2  # earlier commands may have removed nodes
    one, other = dice.sample(candidates, 2)
    worker = next((node.name for node in snapshot.nodes if not node.is_manager), one)
    words = {"one": one, "other": other, "leader": world.leader or one, "worker": worker, "last": names[-1]}
    words |= {"number": dice.randrange(1000), "replicas": dice.randrange(2, 6)}
    began_at = time.time()
    has_succeeded = await console.run(command.format(**words), dice.choice((0.4, 3, 8)))
    change = press(console, "I")
    election = press(console, "i")
    steps = console.reports.steps.steps
    for story in (replay.story for replay in (change, election) if replay and replay.story):
        check_story(story, world)
        check_drawing(story, console.reports, dice)
    if change is not None and has_succeeded:
        subject = subject_of(change, console)
        assert re.match(COMMANDS[command].format(**words), subject), (command, subject)
        ended_at = steps[change.passage.end].time if change.passage else change.story.steps[-1].moment
        assert ended_at >= began_at - 1e-6, (command, change)
    if election is not None:
        candidates = (step.state for step in steps if step.state and step.state.role == "candidate")
        assert steps[election.passage.end].state.term == max(state.term for state in candidates)
    return change


def check_keys(seed: int, commands: list[str], events_kept: int) -> dict[str, Replay | None]:
    """Return what `I` played after each command."""
    dice = random.Random(seed)
    played = {}

    async def scenario(world: World) -> None:
        async with story_console(world, 3) as console:
            for command in commands:
                played[command] = await check_keys_after(command, console, dice)

    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(event_buffer, "EVENTS_MAX", events_kept)
        simulate(scenario, seed)
    return played


@pytest.mark.release
@pytest.mark.slow
def test_the_keys_play_no_older_story_after_any_kind_of_command():
    played = check_keys(1, list(COMMANDS), FEW_EVENTS)
    assert sum(map(bool, played.values())) > len(COMMANDS) / 2


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(100))
def test_the_keys_play_no_older_story_in_many_runs(seed):
    dice = random.Random(seed)
    commands = dice.choices([*COMMANDS, *["heal"] * 4], k=2 * COMMANDS_PER_RUN)
    check_keys(seed, commands, dice.choice((5, FEW_EVENTS, 100, event_buffer.EVENTS_MAX)))


@pytest.mark.release
@pytest.mark.slow
def test_every_kind_of_step_is_true():
    failures = in_turn(
        "pause --yes {leader}",
        "heal",
        "link n1 n2 delay=20ms",
        "partition --yes n1 / n2 / n3 / n4",
        "heal",
        f"service update --detach --args {CRASHES} web",
        "service update --detach --args false --update-failure-action rollback web",
    )
    checked = check_seed(2) + check_seed(9) + check_seed(1, failures, waits_s=[7])
    assert set(checked) >= set(Phase) - {Phase.END}  # which says that there is nothing more to tell


@pytest.mark.release
@pytest.mark.slow
@pytest.mark.parametrize(
    ("first_seed", "situation"),
    [
        (7, story_situations.a_task_fails_before_it_is_recorded_as_running),
        (9, story_situations.a_restarted_task_causes_the_rollback),
        (35, story_situations.an_update_stops_both_tasks_of_a_slot),
    ],
)
def test_the_stories_of_overlapping_changes_are_true(first_seed, situation):
    # Any change in the order of trio's tasks changes what a seed produces, so the next seeds are tried too.
    seeds = range(first_seed, first_seed + SEEDS_TRIED)
    assert any(check_seed(seed, failing_commands, situation=situation) for seed in seeds)


@pytest.mark.slow
def test_the_story_of_an_update_that_a_new_slot_pauses_is_true():
    update = in_turn(
        "service update --detach --replicas 8 --args false --update-failure-action pause web", *["heal"] * 6
    )
    assert check_seed(0, update, [2], story_situations.a_task_that_a_scale_has_added_pauses_the_update)


@pytest.mark.release
@pytest.mark.slow
def test_the_story_of_an_update_of_all_slots_at_once_is_true():
    update = in_turn(
        "service scale --detach web=8",
        "service update --detach --env-add V=1 --update-parallelism 0 web",
        *["heal"] * 5,
    )
    assert check_seed(1, update, [3], story_situations.another_slot_has_just_stopped_on_the_chosen_node)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(100))
def test_the_stories_of_many_runs_are_true(seed):
    assert check_seed(seed)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(40))
@pytest.mark.parametrize("commands", [overwriting_commands, failing_commands, quorum_commands])
def test_the_stories_of_overwritten_writes_failed_updates_and_lost_quorums_are_true(commands, seed):
    assert check_seed(seed, commands)


@pytest.mark.slow
def test_a_leader_that_is_paused_before_its_task_starts_sends_no_arrow():
    def scale_twice_and_pause():
        """The first new task goes to the leader's own node, and the second to another."""
        turns = iter([[SCALE_BY_ONE], [SCALE_BY_ONE, "pause --yes {leader}"], *[["heal"]] * 5])
        return lambda world, managers, dice: [
            line.format(leader=world.leader, replicas=len(world.running("web")) + 1) for line in next(turns)
        ]

    situation = story_situations.a_task_starts_after_its_leader_is_paused
    assert any(check_seed(seed, scale_twice_and_pause(), [3], situation) for seed in range(SEEDS_TRIED))


@pytest.mark.slow
@pytest.mark.parametrize("cut", ["n1 n4", "n1 n4 --one-way", "n4 n1 --one-way"])
def test_a_worker_that_reaches_the_leader_through_another_manager_has_no_arrow_across_the_cut(cut):
    async def scenario(world: World) -> None:
        async with story_console(world, 3) as console:
            await console.run(f"cut --yes {cut}", 8)
            await console.run("service create --detach --name job --constraint node.hostname==n4 -- sleep 60")
            story = console.own_story
            assert story.steps[-1].text == "job.1 runs on n4"
            assert not list(impossible_actions(story, console.timeline))

    simulate(scenario, 1)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(60))
def test_the_stories_of_a_fault_beside_a_write_are_true(seed):
    assert check_seed(seed, halting_commands)
