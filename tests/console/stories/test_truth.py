"""Under random commands and faults, every story is true, and `I` and `i` never play an older one."""

import contextlib
import random
import re
import time
from collections import Counter

import attrs
import pytest
import trio

from swarmtui.console.drawing.ink import line_width, to_ascii
from swarmtui.console.model import event_buffer
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.stories.catalogue import NoStory, election_story, entry_story, fault_story
from swarmtui.console.stories.entry_facts import entries_at
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Story, StoryFrame
from swarmtui.explain.causal_order import in_causal_order
from swarmtui.explain.event_fields import is_spec_change
from swarmtui.explain.faults import is_fault_or_repair
from swarmtui.objects.events.data import EventName, event_name
from tests.console.support import story_situations
from tests.console.support.late_stamps import (
    DELAY_MAX_S,
    check_election_order,
    has_unordered_crash,
    late_history,
    slot_order,
    with_late_stamps,
)
from tests.console.support.story_actors import actors, impossible_actions
from tests.console.support.story_console import CRASHES, StoryConsole, story_console
from tests.console.support.story_roles import check_roles
from tests.console.support.story_truth import Wiretap, check_story
from tests.console.support.story_turns import TurningPoints, check_cards
from tests.explain.facts import narrated
from tests.system.virtual.world import World, simulate

COMMANDS_PER_RUN = 7
SIZES = ((40, 8), (78, 20), (158, 44))
FEW_EVENTS = 25
FAULT = "A (fault|takeover|repair|lost quorum)"
UPDATE = "service update --detach --env-add V={number}"
NOTHING = "no story"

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
"""Each kind of command, and the title of the story that `I` may play after it."""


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
    changes = {event.index for event in reports.events if is_spec_change(event)}
    for index in range(first_index, reports.log.last_index + 1):
        if terms := entries_at(index, reports):
            stories += [entry_story(index, reports, term) for term in terms]
        elif index in changes:  # the console fetches only the last entries of a burst
            stories.append(entry_story(index, reports))
    return stories


def check_late_stamps(stories: list[Story], late: Reports, first_index: int) -> None:
    """Check that causes come first in the stories of the `late` reports. `stories` are those of the true times."""
    assert in_causal_order(late.events) == late.events
    late_stories = all_stories(late, first_index)
    for story, late_story in zip(stories, late_stories, strict=True):
        check_election_order(late_story, late)
        assert set(slot_order(late_story)) == set(slot_order(story)), late_story
        assert slot_order(late_story) == slot_order(story) or has_unordered_crash(story, late), late_story


def check_roles_of_late_reports(console: StoryConsole, first_index: int, dice: random.Random) -> None:
    reports, timeline = late_history(console.console, lambda node: dice.choice((0, dice.uniform(0, DELAY_MAX_S))))
    for story in all_stories(reports, first_index):
        check_roles(story, timeline, reports.events)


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
        [UPDATE.format(number=dice.randrange(1000)) + f" --update-order {dice.choice(('stop', 'start'))}-first web"],
        [f"node promote n{managers + 1}", write],
        [f"node demote {one}", write],
        *[["heal"]] * 3,
    ]
    return dice.choice(choices)


def overwriting_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Cut off the leader with a write, alone or with a follower, or else heal the cluster."""
    if not world.leader or dice.random() < 0.5:
        return ["heal"]
    followers = [f"n{number + 1}" for number in range(managers) if f"n{number + 1}" != world.leader]
    side = " ".join([world.leader, *dice.sample(followers, dice.randrange(managers // 2))])
    return [f"partition --yes {side}", f"offer {world.leader} colour {dice.randrange(1000)}"]


def failing_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Update the service to a version that crashes or works, roll it back, or scale it."""
    order = dice.choice(("stop-first", "start-first"))
    update = f"{UPDATE.format(number=dice.randrange(1000))} --update-order {order} --rollback-order {order}"
    failing = f"{update} --args {dice.choice((CRASHES, 'false'))} --update-failure-action"
    choices = [
        f"{failing} rollback web",
        f"{failing} pause web",
        f"{update} --args 'sleep infinity' --update-parallelism {dice.choice((1, 2))} web",
        "service rollback --detach web",
        f"service scale --detach web={dice.randrange(2, 9)}",
    ]
    return [dice.choice(choices)]


def quorum_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Take away the majority or pause the leader, or else bring back one manager or all."""
    names = [f"n{number + 1}" for number in range(managers)]
    if not world.leader or dice.random() < 0.3:
        return [dice.choice(("heal", "heal", "undo", f"kill --yes {dice.choice(names)}"))]
    most = " ".join(dice.sample(names, managers // 2 + 1))
    choices = [f"kill --yes {most}", f"pause --yes {most}", f"partition --yes {' / '.join(names)}"]
    return [dice.choice([*choices, f"pause --yes {world.leader}"])]


def halting_commands(world: World, managers: int, dice: random.Random) -> list[str]:
    """Halt or cut off a manager just before or after a change, or else heal the cluster."""
    if not world.leader or dice.random() < 0.35:
        return [dice.choice(("heal", "heal", "undo"))]
    victim = dice.choice((world.leader, f"n{dice.randrange(managers) + 1}"))
    fault = f"{dice.choice(('pause', 'pause', 'kill', 'partition'))} --yes {victim}"
    write = f"offer {world.leader} colour {dice.randrange(1000)}"
    scale = f"service scale --detach web={dice.randrange(3, 9)}"
    return dice.choice(([fault], [fault], [write, fault], [fault, write], [scale, fault]))


def in_turn(*lines: str):
    """Return a source of commands that gives these lines, one after another."""
    remaining = iter(lines)
    return lambda world, managers, dice: [next(remaining).format(leader=world.leader)]


def check_seed(seed: int, commands=random_commands, waits_s=(0.05, 1, 3, 8), situation=None) -> Counter[Phase]:
    """Return how many steps of each phase were checked. The run must go through the `situation`, if there is one."""
    dice = random.Random(seed)
    managers = dice.choice((3, 5))
    stamp_dice = random.Random(seed)
    checked = Counter()

    async def scenario(world: World) -> None:
        async with story_console(world, managers, hurry=dice.random() < 0.3) as console:
            first_index = console.reports.log.last_index
            turning_points = TurningPoints(world, tap)
            drawn = []
            has_occurred = situation is None
            for _ in range(COMMANDS_PER_RUN):
                for line in commands(world, managers, dice):
                    await world.run(line)
                await trio.sleep(dice.choice(waits_s))
                reports = console.reports
                stories = all_stories(reports, first_index)
                turning_points.check(stories, reports.snapshot)
                for story in stories:
                    check_story(story, world, tap)
                    check_drawing(story, reports, dice)
                    if story not in drawn:
                        check_cards(story, console.timeline)
                        assert not list(impossible_actions(story, console.timeline))
                        check_roles(story, console.timeline, reports.events)
                        drawn.append(story)
                    checked.update(step.phase for step in story.steps)
                check_late_stamps(stories, with_late_stamps(reports, stamp_dice), first_index)
                has_occurred = has_occurred or situation(stories, reports)
            check_roles_of_late_reports(console, first_index, stamp_dice)
            assert has_occurred, "this seed no longer produces its situation; choose another"

    with pytest.MonkeyPatch.context() as monkeypatch:
        tap = Wiretap(monkeypatch)
        simulate(scenario, seed)
    return checked


def press(console: StoryConsole, key: str) -> Story | None:
    try:
        return console.press(key)
    except NoStory as error:
        if error.__cause__ is not None:
            raise
        return None


async def check_keys_after(command: str, console: StoryConsole, tap: Wiretap, dice: random.Random) -> Story | None:
    """Run a command, check what `I` and `i` play, and return the story of `I`."""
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
    for story in filter(None, (change, election)):
        check_story(story, world, tap)
        check_drawing(story, console.reports, dice)
    if change is not None and has_succeeded:
        assert re.match(COMMANDS[command].format(**words), change.title), (command, change.title)
        assert change.steps[-1].moment >= began_at, (command, change)
    if election is not None:
        assert election.title.endswith(f" term {max(tap.led_terms)}")
    return change


def check_keys(seed: int, commands: list[str], events_kept: int) -> dict[str, Story | None]:
    """Return what `I` played after each command."""
    dice = random.Random(seed)
    played = {}

    async def scenario(world: World) -> None:
        async with story_console(world, 3) as console:
            for command in commands:
                played[command] = await check_keys_after(command, console, tap, dice)

    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(event_buffer, "EVENTS_MAX", events_kept)
        tap = Wiretap(monkeypatch)
        simulate(scenario, seed)
    return played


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
    assert set(checked) == set(Phase)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "situation"),
    [
        (7, story_situations.a_task_fails_before_it_is_recorded_as_running),
        (17, story_situations.another_slot_has_just_stopped_on_the_chosen_node),
        (28, story_situations.a_task_that_a_scale_has_added_pauses_the_update),
        (30, story_situations.a_restarted_task_causes_the_rollback),
        (35, story_situations.an_update_stops_both_tasks_of_a_slot),
    ],
)
def test_the_stories_of_overlapping_changes_are_true(seed, situation):
    assert check_seed(seed, failing_commands, situation=situation)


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
@pytest.mark.parametrize("paused_s", [0.2, 3])
def test_a_paused_leader_takes_no_part_in_the_election_that_it_answers_afterwards(paused_s):
    async def scenario(world: World) -> None:
        async with story_console(world, 3) as console:
            await world.must("pause --yes n1")
            await world.until(lambda: world.leader in ("n2", "n3"), 10, "a new leader")
            await trio.sleep(paused_s)
            await console.run("resume n1")
            answers = [event_name(event) for event in world.events if event.node == "n1"]
            assert {EventName.VOTE_GRANTED, EventName.VOTE_REFUSED}.intersection(answers)
            reports = console.reports
            # Whether n1 grants its vote depends on which of its connections it reads first.
            vote = narrated("n1", "vote granted", term=reports.snapshot.leadership.term, to=world.leader)
            with_vote = attrs.evolve(reports, events=[*reports.events, attrs.evolve(vote, time=time.time(), seq=999)])
            for story in (election_story(reports), election_story(with_vote)):
                assert not list(impossible_actions(story, console.timeline))
                assert not any("n1" in actors(step) for step in story.steps[1:])

    simulate(scenario, 1)


@pytest.mark.slow
def test_a_resumed_leader_learns_of_the_new_term_before_it_votes_in_it():
    assert check_seed(14, quorum_commands, situation=story_situations.a_resumed_leader_votes_at_once)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["partition --yes n1", "kill --yes n2 n3", "pause --yes n2 n3"])
def test_a_write_that_is_reported_after_a_fault_is_shown_before_it(fault):
    async def scenario(world: World) -> None:
        async with story_console(world, 3) as console:
            first_index = console.reports.log.last_index
            await world.must("kv put a 1")  # the managers report this at once, and then nothing for a moment
            await world.must("kv put b 2")
            await console.run(fault)
            for story in all_stories(console.reports, first_index):
                assert not list(impossible_actions(story, console.timeline))
                assert not any("caught up" in step.text for step in story.steps)

    simulate(scenario, 1)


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
