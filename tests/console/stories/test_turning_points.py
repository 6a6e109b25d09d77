"""Failed updates, rollbacks, lost quorums and paused leaders have their turning points, on the virtual cluster."""

import re

import attrs
import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.panes.teaching.story_pane import _caption_text
from swarmtui.console.stories.story import Kind, Phase, Story
from swarmtui.console.stories.turning_points import TURNING_POINTS
from tests.console.support.story_console import CRASHES, phases, story_console
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

FAILING_UPDATE = f"service update -d --args {CRASHES}"


def position_of(phase: Phase, story: Story) -> int:
    return [step.phase for step in story.steps].index(phase)


def running_tasks(cards: str) -> list[str]:
    return sorted(re.findall(r"[●◎] \w+ web\.\d", cards))


def test_every_kind_of_story_has_its_turning_points():
    assert set(TURNING_POINTS) == set(Kind)


@pytest.mark.parametrize(
    ("order", "restoration"),
    [
        ("stop-first", "the rollback started the old version of web.1 again"),
        ("start-first", "the rollback keeps the old web.1, which never stopped"),
    ],
)
@simulated
async def test_a_failed_update_shows_the_crash_and_then_the_restored_task(world: World, order, restoration):
    async with story_console(world) as console:
        program = CRASHES if order == "stop-first" else "false"
        options = f"--update-failure-action rollback --update-order {order}"
        await console.run(f"service update -d --args {program} {options} web", 15)
        story = console.own_story
        assert story.title == "A rollback: the update of web failed, and is undone"
        assert phases(story).endswith("crash rollback restore rollback")
        crash, _, restored, outcome = story.steps[-4:]
        assert re.fullmatch(r"the new web\.1 failed on n\d: exit 1(: no database)?", crash.text)
        assert "✗ new web.1" in console.cards(story, -4)
        assert restored.text == restoration
        assert outcome.text == "web was rolled back: every task runs the old version"
        assert outcome.why.startswith("The new web.1 had failed: exit 1")
        change = f"(command: sleep infinity → {program})"
        assert story.steps[0].text.endswith(f": web updated {change}")
        assert crash.why.startswith(f"It ran the update {change}.")
        assert outcome.why.endswith(f"The update {change} is undone.")
        assert console.reports.snapshot.service("web").version not in repr(story)
        assert running_tasks(console.cards(story, -1)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_a_caption_cuts_the_explanation_before_the_error(world: World):
    error = "KeyError: the variable DATABASE_URL is not set, and no default is configured"
    async with story_console(world) as console:
        await console.run(f"{FAILING_UPDATE} --update-failure-action rollback web", 15)
        story = console.own_story
        last = attrs.evolve(story.steps[-1], why=story.steps[-1].why.replace("no database", error))
        caption = " ".join(text.strip() for row in _caption_text(last, 80) for text, _ in row)
        assert error in caption
        assert caption.endswith("…")


@simulated
async def test_a_paused_update_shows_the_crash_and_its_rollback_restores_the_old_version(world: World):
    async with story_console(world) as console:
        await console.run(f"{FAILING_UPDATE} web", 4)
        paused = console.own_story
        assert paused.title == "A failed update: the update of web paused"
        assert phases(paused).endswith("run crash pause")
        assert "web.1: exit 1: no database" in paused.steps[-1].why

        await console.run("service rollback -d web", 10)
        story = console.own_story
        assert story.title == "A rollback: web returns to its old version"
        assert story.steps[0].text.endswith(f": roll back web (command: {CRASHES} → sleep infinity)")
        assert story.steps[0].why.startswith("The new web.1 had failed: exit 1: no database.")
        assert story.steps[-2].text.startswith("old web.1 runs on ")
        for position in (-2, -1):
            assert running_tasks(console.cards(story, position)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_a_changed_variable_is_named_without_its_values_even_once_its_tasks_are_gone(world: World):
    async with story_console(world) as console:
        await world.must("service update --env-add TOKEN=hush1 web")
        await console.run("service update --env-add TOKEN=hush2 web")
        await world.must("service rm web")
        await trio.sleep(3)
        story = console.own_story
        assert story.title == "A change: web updated (variable TOKEN changed)"
        assert story.steps[-1].why.startswith("The update (variable TOKEN changed) has reached every task.")
        assert "hush" not in repr(story) + repr(console.reports.events)


@simulated
async def test_a_rollback_of_a_paused_start_first_update_is_called_one(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --args false --update-order start-first web", 4)
        await console.run("service rollback -d web", 10)
        story = console.own_story
        assert (story.kind, phases(story)) == (Kind.ROLLBACK, "commit restore rollback")
        assert running_tasks(console.cards(story, -1)) == [f"◎ old web.{slot}" for slot in (1, 2, 3, 4)]


@simulated
async def test_the_scheduler_does_not_say_none_beside_a_task_that_is_stopping(world: World):
    async with story_console(world) as console:
        for task in world.running("web"):
            task.ignores_signals = True
        await console.run("service update -d --env-add V=2 web", 13)
        story = console.own_story
        assert story.steps[2].why.endswith("n1 had none, not counting what it is stopping.")
        assert "▽ old web.1" in console.cards(story, 2)


@simulated
async def test_a_scale_down_ends_with_all_the_tasks_that_were_stopped(world: World):
    async with story_console(world) as console:
        await world.must("service scale web=7")
        await console.run("service scale web=3")
        story = console.own_story
        assert story.steps[-1].text.endswith("stopped web.4, web.5, web.6 and web.7")
        cards = console.cards(story, -1)
        assert (cards.count("○ web."), cards.count("+1")) == (4, 3)


@pytest.mark.parametrize("outage_s", [4, 40])
@simulated
async def test_a_lost_quorum_shows_the_step_down_the_missing_votes_and_the_return(world: World, outage_s):
    async with story_console(world, 5) as console:
        await console.run("kill --yes n3 n4 n5", outage_s)
        assert phases(console.own_story).startswith("fault step down no quorum")
        await console.run("heal", 5)
        story = console.own_story
        assert story.kind is Kind.LOST_QUORUM
        assert [step.text for step in story.steps[1:5]] == [
            "kill n3, kill n4, kill n5",
            "the leader n1 stepped down: no majority answers",
            "no leader can be elected. 2 of 5 cannot win: 3 are needed",
            "n3, n4 and n5 are back: 5 of 5 managers are a majority again",
        ]
        assert story.steps[4].why.endswith("The cause: n3, n4 and n5 were started again.")
        assert console.cards(story, 3).count("KILLED") == 3
        assert console.cards(story, 3).count("reaches 2") == 2
        assert console.cards(story, 4).count("reaches 5") == 5
        for position in range(4, len(story.steps)):
            assert not re.search("KILLED|connecting", console.cards(story, position))


@simulated
async def test_a_manager_that_is_not_enough_is_not_called_a_majority(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill --yes n2 n3 n4 n5", 3)
        await console.run("start n2", 3)
        assert console.own_story.steps[3].text.endswith("2 of 5 cannot win: 3 are needed")
        await console.run("start n3", 5)
        story = console.own_story
        assert story.steps[position_of(Phase.QUORUM, story)].text == "n3 is back: 3 of 5 managers are a majority again"


@simulated
async def test_a_lost_minority_and_an_earlier_outage_are_no_lost_quorum(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill --yes n3 n4 n5", 3)
        await console.run("heal", 5)
        await console.run(f"kill --yes {world.leader} n5", 5)
        assert console.own_story.kind is Kind.TAKEOVER


@simulated
async def test_a_paused_leader_learns_of_the_new_term_before_its_write_is_overwritten(world: World):
    async with story_console(world) as console, connect_to(world.cluster_directory) as cluster:
        await world.must("partition n1")
        world.start("offer n1 colour red")
        await trio.sleep(0.2)
        await cluster.host.power("n1", "pause")  # the command would take so long that n1 steps down first
        await trio.sleep(4)
        await console.run("heal", 3)
        story = console.own_story
        assert phases(story) == "waiting win conflict heal new term repair repair"
        learned = position_of(Phase.NEW_TERM, story)
        assert re.fullmatch(r"n1 learned of term 3 from n\d, and stepped down", story.steps[learned].text)
        assert "LEADER?" in console.cards(story, learned - 1)
        assert "LEADER?" not in console.cards(story, learned)


@pytest.mark.parametrize(("fault", "expected"), [("pause", "fault new term catch up"), ("kill", "fault catch up")])
@simulated
async def test_only_a_leader_that_was_paused_still_takes_itself_for_the_leader(world: World, fault, expected):
    async with story_console(world) as console:
        await console.run(f"{fault} --yes n1", 3)
        await console.run("heal", 3)
        assert phases(console.own_story) == expected


@simulated
async def test_a_paused_leader_also_learns_of_the_new_term_before_another_election(world: World):
    async with story_console(world) as console:
        await console.run("pause --yes n1", 3)
        await console.run(f"kill --yes {world.leader}", 3)
        await console.run("resume n1", 5)
        assert re.search("quorum.* new term .*win", phases(console.own_story))


@simulated
async def test_a_kill_that_replaces_a_pause_does_not_end_the_lost_quorum(world: World):
    async with story_console(world) as console:
        await console.run("pause --yes n2 n3", 3)
        await console.run("kill --yes n2 n3", 3)
        assert phases(console.own_story).startswith("fault step down fault no quorum")
        assert console.own_story.steps[2].text == "kill n2, kill n3"


async def crash(name: str, world: World) -> None:
    """End a node's process without the host, as `kill -9` in a shell does."""
    await world.nodes[name].crash()
    await trio.sleep(3)


@simulated
async def test_a_manager_that_exited_earlier_does_not_count_in_a_lost_quorum(world: World):
    async with story_console(world, 5) as console:
        await crash("n2", world)
        await console.run("kill --yes n3 n4 n5", 3)
        await console.run("start n3 n4", 5)
        story = console.own_story
        no_quorum = story.steps[position_of(Phase.NO_QUORUM, story)]
        assert no_quorum.text.endswith("1 of 5 cannot win: 3 are needed")
        assert "But n2 is down, and n3, n4 and n5 are killed." in no_quorum.why
        assert "3 of 5 managers are a majority again" in story.steps[position_of(Phase.QUORUM, story)].text
        assert all("EXITED" in console.cards(story, position) for position in range(len(story.steps)))


@pytest.mark.parametrize("repair", ["heal", "start n3"])
@simulated
async def test_a_manager_that_exits_can_take_the_quorum_away(world: World, repair):
    async with story_console(world) as console:
        await console.run("kill --yes n2", 3)
        await crash("n3", world)
        await console.run(repair, 5)
        story = console.press("i")
        assert story.kind is Kind.LOST_QUORUM
        assert phases(story).startswith("before fault step down no quorum quorum")
        assert story.steps[1].text == "n3 exited unexpectedly"
        assert "EXITED" in console.cards(story, 1)
        assert story.steps[4].why.endswith(f"{'n2' if repair == 'heal' else 'n3'} was started again.")


@simulated
async def test_the_takeover_from_a_leader_that_exited_begins_with_its_exit(world: World):
    async with story_console(world) as console:
        await crash("n1", world)
        story = console.press("i")
        assert [step.text for step in story.steps[:2]] == ["n1 leads term 2", "n1 exited unexpectedly"]
        assert "LEADER" in console.cards(story, 0)


@simulated
async def test_a_timer_that_has_run_out_is_not_drawn_full(world: World):
    async with story_console(world) as console:
        await console.run("kill --yes n1", 3)
        story = console.own_story
        asked = position_of(Phase.PRE_VOTE, story)
        assert "timer ran out" in story.steps[asked].text
        assert "timed out" in console.cards(story, asked)
