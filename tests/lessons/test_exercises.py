"""Each exercise accepts its solution and other right answers, and no wrong one."""

from pathlib import Path

import pytest
import trio.testing

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.host.answers import CallHandlers
from swarmtui.lessons.syllabus import ORDER
from tests.lessons.samples import exercise_with
from tests.lessons.virtual_lesson import OPEN, SOLVED, virtual_lesson
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

JOIN = "swarm join --role manager"
DROP_CONSTRAINT = "service update --detach --constraint-rm node.labels.disk==ssd web"
LIFT_LIMIT = "service update --detach --replicas-max-per-node 0 web"
NO_WRITES = 'still open: "Writes work"'
HANDOVER = "No leader hands over"
# An exercise, its case, and one student's attempts: the commands, and a part of the verdict on them.
SITTINGS = [
    (
        "spare-managers",
        0,
        [
            ([], "you can kill more"),
            (["heal"], "you can kill more"),
            (["kill n2"], "you can kill more"),
            (["partition n3"], "The network is intact"),
            (["undo", "kill n1 n3"], NO_WRITES),
            (["start n2"], SOLVED),
        ],
    ),
    ("spare-managers", 0, [(["node demote n5"], "Add or remove no manager")]),
    (
        "pick-leader",
        0,
        [
            ([], OPEN),
            (["kill n1", "heal n3", "timeout n3"], OPEN),
            (["heal"], OPEN),
            (["raft transfer n3"], HANDOVER),
        ],
    ),
    ("pick-leader", 0, [(["heal"], OPEN), (["kill n2", "fill 1", "restart n1"], HANDOVER)]),
    (
        "lose-write",
        0,
        [
            ([], OPEN),
            (["heal"], OPEN),
            (["kv put colour red", "partition n1", "wait", "kv put colour green", "heal"], OPEN),
            (["raft transfer n1", "partition n1", "offer n1 a b", "kill n1"], OPEN),
            (["heal"], SOLVED),
        ],
    ),
    ("power-cuts", 0, [([], "No request fails")]),
    ("power-cuts", 0, [(["heal"], "No request fails")]),
    ("power-cuts", 0, [(["drain n2 n3 n1"], "No request fails")]),
    ("power-cuts", 0, [(["service scale --detach web=2", "kill n1"], SOLVED)]),
    ("missing-task", 0, [([], OPEN), (["heal"], OPEN), (["service scale --detach web=2"], "Do not scale web down")]),
    # These bring a third task, but leave the cause in place.
    ("missing-task", 0, [([DROP_CONSTRAINT], OPEN)]),
    ("missing-task", 0, [([LIFT_LIMIT, "wait"], OPEN)]),
    (
        "missing-task",
        1,
        [([LIFT_LIMIT, "wait"], OPEN), (["activate n3"], OPEN), (["service rebalance web"], SOLVED)],
    ),
    ("missing-task", 1, [([], OPEN), (["heal"], OPEN), (["swarm join --label disk=ssd"], OPEN)]),
    (
        "missing-task",
        2,
        [([], OPEN), (["heal"], OPEN), (["service update --detach --env-add MODE=live web"], SOLVED)],
    ),
    (
        "dead-manager",
        0,
        [
            ([], "2 of 3 voters"),
            (["heal"], "2 of 3 voters"),
            (["node promote n4"], "3 of 4 voters"),
            ([JOIN], SOLVED),
        ],
    ),
    (
        "lost-majority",
        0,
        [
            ([], OPEN),
            (["heal"], OPEN),
            (["swarm init --force-new-cluster --yes", JOIN], OPEN),
            ([JOIN], SOLVED),
        ],
    ),
    (
        "three-zones",
        0,
        [
            ([], "killed zone a"),
            (["heal"], "killed zone a"),
            (["node promote n6"], "4 of the 6 managers"),
            ([JOIN], "Their zones are a, b and c"),
            (["node update --label-add zone=c n7"], SOLVED),
        ],
    ),
    ("three-zones", 0, [(["node update --label-add zone=b n3"], "No node changes its zone")]),
]
CASES = sorted({(name, case) for name, case, _ in SITTINGS})
# These solutions stop the timers, which the virtual cluster cannot do. `tests/system/cluster/teaching` plays them.
STOP_TIMERS = ("pick-leader", "lose-write")


def test_every_case_of_every_exercise_is_tried():
    exercises = [lesson for name in ORDER if (lesson := find_lesson(name, Path())).is_exercise]
    assert len(exercises) == 8
    assert sorted((lesson.name, case) for lesson in exercises for case in range(len(lesson.variants()))) == CASES


@pytest.mark.parametrize(("name", "case"), [(name, case) for name, case in CASES if name not in STOP_TIMERS])
@simulated
async def test_the_solution_passes(world: World, name, case):
    async with virtual_lesson(world, name, case) as sitting:
        for step in sitting.lesson.steps:
            await sitting.referee.play(step, sitting.cluster, plays_solution=True)
            assert not sitting.referee.needed_no_solution
        assert sitting.referee.results == dict.fromkeys(step.exercise.trials, True)


@pytest.mark.parametrize(("name", "case", "attempts"), SITTINGS)
@simulated
async def test_each_attempt_gets_its_verdict(world: World, name, case, attempts):
    async with virtual_lesson(world, name, case) as sitting:
        sitting.begin(sitting.lesson.steps[0])
        for commands, verdict in attempts:
            assert verdict in await sitting.verdict_on(commands), commands


@simulated
async def test_a_student_who_only_drains_is_told_about_docker_and_needs_a_second_replica_to_go_on(world: World):
    async with virtual_lesson(world, "power-cuts") as sitting:
        first, second, _ = sitting.lesson.steps
        sitting.begin(first)
        assert await sitting.verdict_on(["drain n1"]) == SOLVED
        assert "not enough on Docker" in first.then
        sitting.begin(second)
        assert "web runs on two nodes" in await sitting.verdict_on(["start n1", "activate n1", "drain n2"])
        assert await sitting.verdict_on(["service scale web=2"]) == SOLVED


@pytest.mark.parametrize("loss", ["kill n1 n2 n3", "pause n2 n3"])
@simulated
async def test_a_rule_on_living_voters_survives_an_election_and_breaks_with_the_majority(world: World, loss):
    path = world.root / "mine.toml"
    path.write_text(exercise_with('rules.Majority = "raft.alive >= 2"'))
    async with virtual_lesson(world, str(path)) as sitting:
        sitting.begin(sitting.lesson.steps[0])
        assert await sitting.verdict_on(["kill n1", "wait", "start n1"]) == OPEN
        assert await sitting.verdict_on([loss]) == "Majority"


@pytest.mark.parametrize("pause_s", [0, 10], ids=["at once", "later"])
@pytest.mark.parametrize(("name", "kills"), [("spare-managers", "kill n1 n4 n5"), ("three-zones", "kill n4")])
@simulated
async def test_feedback_outlasts_the_return_of_the_tests_nodes_but_not_a_changed_mark(world, name, kills, pause_s):
    async with virtual_lesson(world, name) as sitting:
        sitting.begin(sitting.lesson.steps[0])
        feedback = await sitting.verdict_on([])
        assert feedback.startswith("We killed")
        await trio.sleep(pause_s)
        assert sitting.referee.feedback == feedback
        await world.must(kills)
        await world.until(lambda: not sitting.referee.feedback, 5, "the feedback to go")
        assert not sitting.outcome


@simulated
async def test_healing_during_a_test_does_not_pass_it(world: World):
    async with virtual_lesson(world, "dead-manager") as sitting:
        sitting.begin(sitting.lesson.steps[0])
        await trio.testing.wait_all_tasks_blocked()
        sitting.referee.request_test()
        await world.until(lambda: not world.nodes["n1"].process.is_alive, 10, "the test to kill the leader")
        await world.must("start n1")
        assert "does not count" in await sitting.result_of_test()


@simulated
async def test_a_lesson_says_what_it_needs_and_goes_on_once_it_has_that(world: World):
    async with virtual_lesson(world, "kill-leader") as sitting:
        player = sitting.player
        player.is_patient = True
        await world.must("kill n1")
        sitting.begin(sitting.lesson.steps[0])
        await world.until(lambda: world.leader, 30, "another leader")
        assert player.needs == ["n1 running again (:start n1)", "n1 as the leader"]
        await world.must("start n1")
        await world.until(lambda: player.needs == ["n1 as the leader (:raft transfer n1)"], 10, "the next need")
        await world.must("raft transfer n1")
        await world.until(lambda: sitting.outcome, 10, "the step to run")
        assert (player.variables["kv.colour"], player.needs) == ("blue", ())


@simulated
async def test_an_exercise_goes_on_when_a_busy_host_answers_late(world: World, monkeypatch):
    report = CallHandlers._report

    async def late_report(answers, call):
        await trio.sleep(1.5)
        return await report(answers, call)

    async with virtual_lesson(world, "spare-managers") as sitting:
        kill_two, heal_and_demote, _ = sitting.lesson.steps
        monkeypatch.setattr(CallHandlers, "_report", late_report)
        sitting.begin(kill_two)
        assert await sitting.verdict_on(["kill n4 n5"]) == SOLVED
        await sitting.player.play(heal_and_demote, sitting.cluster)
        assert sitting.player.variables["raft.voters"] == "4"
