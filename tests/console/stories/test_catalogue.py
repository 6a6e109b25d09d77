"""What the stories of a write, a change and a fault say, on the virtual cluster."""

import re
import time

import attrs
import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.console.actions.risk import own_command
from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.exchange import Delivery
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.panes.nodes.node_cards import build_card
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.panes.teaching.story_pane import story_rows
from swarmtui.console.stories.catalogue import NoStory, banner_story, election_story, entry_story
from swarmtui.console.stories.own_changes import OwnChange
from swarmtui.console.stories.story import Copy, StoryFrame
from swarmtui.console.view import View
from swarmtui.explain.explanation import join_names
from swarmtui.objects.entry_contents import EntryContents
from swarmtui.objects.operations import Put, Transaction
from tests.console.support.story_console import phases, story_console, texts
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

COMMIT = "append replicate replicate commit commit apply apply"


@simulated
async def test_a_write_names_its_majority_and_awaits_the_other_answers(world: World):
    async with story_console(world, 5) as console:
        await console.run("kv put colour red")
        story = console.own_story
        assert (story.title, phases(story)) == ("A write: put colour = red", COMMIT)
        assert not any(step.is_timed for step in story.steps)
        commit = story.steps[3]
        awaited = {name for name, state in commit.scene.entry.states.items() if state is EntryState.UNANSWERED}
        assert len(awaited) == 2
        assert awaited.isdisjoint(re.findall(r"n\d", commit.text))
        assert story.steps[4].why.endswith("may have stored the entry before or after the commit.")
        stored, answers = story.steps[4].exchanges
        assert (set(stored.nodes), answers.deliveries) == (awaited, {Delivery.UNKNOWN})
        assert set(story.steps[-1].scene.entry.states.values()) == {EntryState.COMMITTED}

        top, *rows = texts(story_rows(StoryFrame(story, 3), console.reports.snapshot, 78, 20))
        (lane,) = (row.index("◆") for row in rows if "◆ committed" in row)
        assert top.index("┏") < lane < top.index("┓")
        assert "n6" not in top
        for width, height in ((78, 20), (158, 44)):
            rows = texts(story_rows(StoryFrame(story, 3), console.reports.snapshot, width, height))
            assert "".join(rows).count("no reply yet") == 2

        await world.must("kill n1")
        await trio.sleep(3)
        assert console.own_story == story


@simulated
async def test_a_write_without_a_majority_waits_and_is_then_overwritten(world: World):
    async with story_console(world) as console:
        await world.must("pause n2")
        await world.must("partition n1")
        await console.run("offer n1 colour red")
        assert "not committed: it is known to be on 1 of 3" in console.own_story.steps[-1].text
        await world.must("resume n2")
        await trio.sleep(4)
        conflict = console.own_story.steps[-1]
        entry = conflict.scene.entry
        assert conflict.text.endswith(f"another entry {entry.index}, with which {world.leader} began its term")
        term = console.reports.snapshot.leadership.term
        rival = Copy(
            EntryState.COMMITTED,
            term,
            f"no-op: new leader for term {term}",
            EntryContents(is_complete=True, begins_term=True),
        )
        assert entry.rivals == {"n2": rival, "n3": rival}
        *earlier, election, _ = console.own_story.steps
        assert election.text == f"meanwhile, {world.leader} won term {term} with the votes of n2 and n3"
        assert [row.text for row in election.exchanges if row.arrows] == ["RequestVote", "vote granted"]
        for step in (*earlier, conflict):
            assert step.scene.notes["n2"] == step.scene.notes["n3"] == ("", "")

        await console.run("heal", 3)
        repair = console.own_story
        assert (repair.title, phases(repair)) == (
            "A repair: put colour = red is overwritten",
            "waiting win conflict heal repair repair",
        )
        assert repair.steps[4].text.endswith(f"sent n1 its own entry {entry.index}, with which it began its term")
        rows = texts(story_rows(StoryFrame(repair, 5), console.reports.snapshot, 78, 20))
        assert "".join(rows).count(f"start of term {term}") == 3
        assert repair.steps[-1].text == "n1 replaced “put colour = red” with the leader's entry"
        assert [step.scene.entry.copy_on("n1").term for step in repair.steps] == [*[entry.term] * 5, rival.term]
        winner = entry_story(entry.index, console.reports)
        assert winner.steps[0].scene.entry.copy_on("n1").text == "put colour = red"


@simulated
async def test_the_header_does_not_count_a_repaired_manager_as_missing(world: World):
    async with story_console(world) as console:
        await world.must("partition n1")
        await console.run("offer n1 stray-write 1", 5)
        model = console.console.model
        parted = View(console.reports.snapshot, model.log, (), model.output, 0)
        await console.run("heal", 3)
        views = [attrs.evolve(parted, story=StoryFrame(console.own_story, position)) for position in range(2, 6)]
        conflict, *healed = (texts(StatusLine().draw(view, 160, 1))[0] for view in views)
        assert "2 of 3 managers" in conflict
        for header in healed:
            assert f"{world.leader} leads" in header
            assert "DEGRADED" not in header
            assert "2 of 3" not in header


@simulated
async def test_a_repair_follows_the_users_write_among_the_overwritten_entries(world: World):
    async with story_console(world) as console:
        await world.must("partition n1")
        world.start("offer n1 other 1")
        await world.until(lambda: console.reports.snapshot.node("n1").last > world.store.index, 1, "the first write")
        await console.run("offer n1 stray-write 1", 5)
        await console.run("heal", 3)
        assert console.own_story.steps[-1].text.startswith("n1 replaced “put stray-write = 1”")


@pytest.mark.parametrize(
    ("order", "slot_phases", "summary"),
    [
        ("stop-first", "schedule stop schedule run run", "the old task stopped first."),
        ("start-first", "schedule schedule run run stop", "the new task started first."),
    ],
)
@simulated
async def test_an_update_follows_one_slot_and_sums_up_the_others(world: World, order, slot_phases, summary):
    async with story_console(world) as console:
        await console.run(f"service update -d --update-order {order} --env-add V=2 web", 0.5)
        assert console.own_story.steps[-1].text == "no end of the update of web has been reported yet"
        await trio.sleep(8)
        story = console.own_story
        assert (
            phases(story)
            .replace("schedule schedule stop", "schedule stop schedule")
            .endswith(f"commit {slot_phases} update update")
        )
        *_, others, outcome = story.steps
        assert others.text == "web.2, web.3 and web.4 followed, one slot at a time"
        assert others.why.endswith(f"web.4, {summary}")
        assert outcome.text == "the update of web completed"
        await world.must("service update -d --env-add V=3 web")
        await trio.sleep(8)
        assert [step.text for step in console.own_story.steps] == [step.text for step in story.steps]


@simulated
async def test_a_small_card_names_its_running_tasks_in_place_of_the_ended_one(world: World):
    async with story_console(world, 4) as console:
        await console.run("service update -d --update-order start-first --env-add V=2 web", 9)
        story = console.own_story
        rows = texts(story_rows(StoryFrame(story, len(story.steps) - 1), console.reports.snapshot, 59, 20))
        tasks = "".join(rows[3:5])
        assert all(f"● new web.{slot}" in tasks for slot in range(1, 6))
        assert (tasks.count("●"), tasks.count("○")) == (5, 0)


@simulated
async def test_a_new_task_that_ended_before_the_old_one_is_not_awaited(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --args no-such-program web", 15)
        (stop,) = (step for step in console.own_story.steps if step.phase == "stop")
        assert stop.why == "The new task never started, so the slot is left without a running task."


@simulated
async def test_an_update_has_a_card_for_each_node_with_an_old_task_as_far_as_there_is_room(world: World):
    async with story_console(world, 3) as console:
        await world.must("swarm join")
        await console.run("service scale web=5")
        await console.run("service update --constraint-add node.role==manager web")
        story = console.own_story
        assert {task.node for task in console.reports.snapshot.tasks if not task.past} == {"n1", "n2", "n3"}
        first = StoryFrame(story, 0)
        snapshot = console.timeline.state_at(first.moment)[0].snapshot(first.moment)
        for width, count in ((118, 5), (64, 5), (56, 4)):
            cards = "\n".join(texts(story_rows(first, snapshot, width, 20))[:6])
            assert len(set(re.findall(r"old web\.\d", cards))) == count, cards


@simulated
async def test_a_restart_is_told_as_an_update(world: World):
    async with story_console(world) as console:
        await console.run("restart web")
        assert console.own_story.steps[-1].why == "In web.2, web.3 and web.4, the old task stopped first."


@simulated
async def test_an_update_that_another_one_overtakes_says_so(world: World):
    async with story_console(world) as console:
        await console.run("service update -d --env-add V=2 web", 0.5)
        await world.must("service update --env-add V=3 web")
        assert console.own_story.steps[-1].text.startswith("a later change of web took over")


@simulated
async def test_a_change_of_the_members_says_what_the_majority_is(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        index = world.store.index
        await console.run("node promote n4")
        story = console.own_story
        assert story.title == "A change of the members: promote n4"
        assert story.steps[0].text.endswith("added n4 as a learner")
        assert story.steps[-1].text == "the voters are now n1, n2, n3 and n4, so a majority is 3 of 4"
        assert story.steps[-1].why == "Before, it was 2 of 3. If 1 of them failed, writes would still go on."
        await console.run("node demote n2 n3")
        story = console.own_story
        assert story.title == "A change of the members: demote n2 and n3"
        assert story.steps[-1].text == "the voters are now n1 and n4, so a majority is 2 of 2"
        assert story.steps[-1].why.startswith("Before, it was 3 of 4.")
        for reports in (console.reports, attrs.evolve(console.reports, events=[])):
            commit = entry_story(index, reports).steps[3]
            assert commit.why.startswith("2 of 3 is a majority")
            assert set(commit.scene.entry.states) == {"n1", "n2", "n3"}


@simulated
async def test_a_demoted_manager_still_counts_for_the_entries_before(world: World):
    async with story_console(world) as console:
        await world.must("pause n3")
        await world.must("kv put colour red")
        index = world.store.index
        await world.must("resume n3")
        await console.run("node demote n2")
        assert "n1 and n2" in await world.must(f"explain entry {index}")


@simulated
async def test_a_slow_promotion_ends_with_what_it_waits_for_until_it_is_done(world: World):
    async with story_console(world) as console:
        await world.must("pause n4")
        await console.run("node promote --timeout 0 n4", 3)
        assert console.own_story.steps[-1].text == "the voters have not changed yet for n4"
        await world.must("resume n4")
        await trio.sleep(5)
        assert console.own_story.steps[-1].text.endswith("so a majority is 3 of 4")


@simulated
async def test_a_command_that_cannot_be_replayed_says_why(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        await console.run("raft snapshot")
        with pytest.raises(NoStory, match="“raft snapshot” made no change that a replay can follow"):
            console.press("I")
        await console.run("kill --yes n1 n4", 3)
        console.console.model.events.events.clear()
        with pytest.raises(NoStory, match="“kill --yes n1 n4” is older than the events that the console keeps"):
            console.press("I")
        with pytest.raises(NoStory, match="do not include the election for term"):
            console.press("i")


@simulated
async def test_the_own_entry_stays_marked_after_other_writes_and_a_failed_command(world: World):
    async with story_console(world) as console:
        await world.must("kv put colour red")
        await console.run("kv delete colour")
        await console.run("service scale nothing=2")
        await world.must("fill 40")
        await trio.sleep(1)
        assert console.own_story.title == "A write: remove key colour"
        model = console.console.model
        own = console.own_changes.made_by(time.time())
        figure = log_figure(View(console.reports.snapshot, model.log, (), model.output, 0, own_change=own), 76, 4)
        assert texts([figure.newest]) == [f"*{own.index} remove key colour"]
        assert [row.count("*[") for row in texts(figure.lines[1:])] == [1, 1, 1]


@simulated
async def test_a_write_of_several_keys_is_an_own_change(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        await console.run("kv write a 1 b 2")
        assert console.own_story.title == "A write: atomic write: put a = 1, put b = 2"
        await console.run("kv write --delete a --delete b")
        assert console.own_story.title == "A write: atomic write: remove key a, remove key b"


@simulated
async def test_another_clients_write_that_only_begins_alike_is_no_own_change(world: World):
    async with story_console(world) as console:
        for own, other in (("kv put job10 1", "kv put job10 12"), ("kv delete job1", "kv delete job10")):
            console.own_changes.begin(own_command(Invocation(tuple(own.split())), console.console.model, time.time()))
            await world.must(other)
            await trio.sleep(1)
            assert console.own_changes.made_by(time.time()) is None


@simulated
async def test_the_other_writes_of_a_shared_entry_are_counted(world: World):
    async with story_console(world) as console, connect_to(world.cluster_directory) as cluster:
        await cluster.propose(*(Transaction((Put(key, b"1"),)) for key in "abcde"))
        await trio.sleep(1)
        story = entry_story(world.store.index, console.reports, own=OwnChange("write", "put e = 1", 0.0))
        assert story.title == "A write: put e = 1 (and 4 more)"


@simulated
async def test_a_scale_and_a_drain_follow_one_task_until_it_runs(world: World):
    async with story_console(world) as console:
        for line, others in (("drain n4", ""), ("service scale web=7", " run")):
            await console.run(line, 3)
            story = console.own_story
            assert phases(story).replace(" stop", "") == f"commit schedule schedule run run{others}"
            assert ("stop" in phases(story)) == (line == "drain n4")
            commit, created, chosen, _, running, *_ = (step for step in story.steps if step.phase != "stop")
            assert re.search(r"entry \d+\.$", created.why)
            assert [row.text for row in commit.exchanges if row.arrows] == ["AppendEntries", "stored"]
            assert re.search(r"fewest web tasks.* n\d had \d", chosen.why)
            assert running.text.endswith(console.reports.snapshot.task(story.task.new_id).node)
            assert banner_story(console.reports.snapshot.banner, console.reports) == story
        await console.run("service scale web=2")
        scaled_down = console.own_story
        await world.must("service scale web=3")
        assert phases(console.own_story) == phases(scaled_down) == "commit stop"


@simulated
async def test_a_task_that_fits_nowhere_ends_with_what_it_waits_for(world: World):
    async with story_console(world) as console:
        await console.run("service create -d --name big --constraint node.labels.disk==ssd sleep infinity")
        assert console.own_story.steps[-1].text.startswith("big.1 is still waiting: no suitable node")


@simulated
async def test_a_takeover_goes_on_to_the_restored_task(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill n1", 0.3)
        assert phases(console.own_story) == "fault waiting"
        await trio.sleep(2)
        assert "is not replaced yet: a new leader gives n1" in console.own_story.steps[-1].text
        await trio.sleep(10)
        story = console.own_story
        assert (
            phases(story)
            == "before fault timeout pre-vote pre-vote vote vote win lead detect schedule schedule run run"
        )
        assert (
            story == election_story(console.reports) == banner_story(console.reports.snapshot.banner, console.reports)
        )


@simulated
async def test_a_lost_quorum_is_explained_and_so_is_its_return(world: World):
    async with story_console(world, 5) as console:
        await world.must("service create --name agent --mode global -- sleep infinity")
        await world.must("service scale web=5")
        await console.run("kill --yes n1 n2 n3", 10)
        _, no_quorum, task = console.own_story.steps
        assert no_quorum.text == "no leader can be elected. 2 of 5 cannot win: 3 are needed"
        assert "But n1, n2 and n3 are killed." in no_quorum.why
        assert re.fullmatch(r"\d tasks \(web.*\) are not replaced yet: there is no leader", task.text)

        await console.run("heal", 10)
        story = console.own_story
        assert phases(story).startswith("before fault no quorum quorum pre-vote")
        assert story.steps[3].text == "n1, n2 and n3 are back: 5 of 5 managers are a majority again"
        (detection,) = (step for step in story.steps if step.phase == "detect")
        assert detection.text.endswith("started again, and reported that its tasks had ended")
        assert story.task.service == "web"


@pytest.mark.parametrize(
    ("faults", "text"),
    [
        (["kill n2"], "n2 was started again"),
        (["pause n2"], "the pause of n2 ended"),
        (["partition n2"], "healed partition n2 / n1 n3 n4"),
        (["kill n2", "partition n2"], "healed partition n2 / n1 n3 n4, n2 was started again"),
    ],
)
@simulated
async def test_the_end_of_a_fault_shows_the_manager_catching_up(world: World, faults, text):
    async with story_console(world) as console:
        for fault in faults:
            await console.run(fault)
        await console.run("kv put colour red")
        await console.run("heal", 3)
        healed, caught_up = console.own_story.steps
        assert console.own_story.title == f"A repair: {text}"
        assert healed.text == text
        assert caught_up.text.startswith("n2 caught up by ")
        assert caught_up.text in console.reports.snapshot.banner.parts


@simulated
async def test_a_returned_manager_is_not_said_to_lack_an_entry_while_another_catches_up(world: World):
    async with story_console(world, 5) as console:
        await console.run("pause --yes n2 n3")
        await console.run("kv put colour red")
        await console.run("heal", 3)
        states = [{step.scene.entry.states[name] for name in ("n2", "n3")} for step in console.own_story.steps]
        assert states == [{EntryState.MISSING}, {EntryState.COMMITTED, EntryState.UNKNOWN}, {EntryState.COMMITTED}]


@pytest.mark.parametrize(("first", "second"), [("kill n4", "partition n4"), ("partition n4", "kill n4")])
@simulated
async def test_a_second_fault_does_not_claim_the_moves_of_the_first(world: World, first, second):
    async with story_console(world) as console:
        await console.run(first, 10)
        assert "1 task replaced" in " ".join(console.reports.snapshot.banner.parts)
        await console.run(second, 3)
        assert not re.search("task|moved", " ".join(console.reports.snapshot.banner.parts))


@simulated
async def test_the_card_the_replay_and_explain_count_the_same_votes(world: World):
    async with story_console(world, 5) as console:
        await console.run("kill n1", 3)
        leader = console.reports.snapshot.node(world.leader)
        (late,) = leader.late_votes
        assert sum(build_card(leader, console.reports.snapshot).votes) == 3
        won = next(step for step in console.own_story.steps if " won term " in step.text)
        assert won.text.endswith(f"with the votes of {join_names(leader.votes)}; {late} voted too late")
        assert (won.scene.notes[leader.name][0], won.scene.notes[late][0]) == ("won 3 of 5", "late vote")
        explanation = " ".join((await world.must(f"explain term {leader.term}")).split())
        assert f"and {late} too late. Including its own, that is 3 of 5 votes" in explanation
        assert f"{late} {leader.name} its vote was late" in explanation


@simulated
async def test_a_killed_worker_or_task_has_no_election(world: World):
    async with story_console(world) as console:
        await console.run("kill n4", 8)
        assert phases(console.own_story) == "fault detect schedule schedule run run"
        await console.run("kill web.1", 8)
        assert phases(console.own_story) == "fault schedule schedule run run"


@simulated
async def test_what_is_no_longer_known_is_said_to_be_missing(world: World):
    async with story_console(world) as console:
        await console.run("kv put colour red")
        reports = console.reports
        index = world.store.index
        reports.log.nodes["n1"].commits.clear()
        assert "Which majority is not known" in entry_story(index, reports).steps[-1].why
        compacted = LogCache()
        compacted.update_bounds("n1", term=9, first=index + 1, last=index + 1, commit=index + 1)
        with pytest.raises(NoStory, match="part of a snapshot"):
            entry_story(index, attrs.evolve(reports, log=compacted))


@simulated
async def test_a_single_manager_commits_without_a_message(world: World):
    async with story_console(world, 1) as console:
        await console.run("kv put colour red")
        assert phases(console.own_story) == "append commit apply"
        assert "1 of 1" in console.own_story.steps[1].why
        await world.must("node promote n2")
        await trio.sleep(2)
        assert "1 of 1" in console.own_story.steps[1].why
