"""The warnings of `lesson check`, and their nearest harmless neighbours."""

from pathlib import Path

import pytest

from swarmtui.cli.lesson import check_command
from swarmtui.commands.local.teaching.catalogue import find_lesson, load_tour, packaged_lessons
from swarmtui.lessons.lesson_file import parse_lesson
from swarmtui.lessons.mistakes import find_mistakes
from tests.lessons.samples import exercise_with


def warnings_for(lines: str) -> list[str]:
    return find_mistakes(parse_lesson(exercise_with(lines), "mine", check_command))


@pytest.mark.parametrize(
    ("wrong", "advice", "harmless"),
    [
        ("n2.status != dead", "down, ready", "n2.status != down"),
        ("n1.role != Leader", "did you mean leader", "n1.role != leader"),
        ("n4.role == worker", "follower", "n4.role == none"),
        ("web.update == complete", "did you mean completed", "kv.update == complete"),
        ("leader == n5", "n1, n2, n3, n4", "leader == n4"),
        ("first == n5", "n1, n2, n3, n4", "first == n1"),
        ("leader != first", "write {first}", "leader != {first}"),
        ("n1.last == commit", "write {commit}", "kv.word == commit"),
        ("web.running == two", "in digits", "web.version == two"),
        ("leader > 1", "== or !=", "kv.count > 1"),
        ("faults == none", "write 0", "commit == none"),
        ("raft.up == 0", "leader == none", "raft.alive == 0"),
        ("raft.voters > 4", "at most 4", "raft.voters >= 4"),
        ("visits.failed == 0", "visit =", "web.failed == 0"),
        ("leader != n1 and raft.up == 3", '["leader != n1", "raft.up == 3"]', "kv.spice == salt and pepper"),
        ("kv.a == {term} && term > 2", '["kv.a == {term}", "term > 2"]', "kv.a == b && c"),
        ("leader == n2 or leader == n3", "one comparison", "kv.a == b or c"),
    ],
)
def test_a_value_that_cannot_occur_gets_advice(wrong, advice, harmless):
    (warning,) = warnings_for(f'goals.Mine = ["{wrong}", "{harmless}"]')
    assert warning.startswith(f'line 5: "{wrong}": ')
    assert advice in warning


@pytest.mark.parametrize(
    ("wrong", "advice", "harmless"),
    [
        ("raft.up >= 2", "raft.alive >= 2", "raft.alive >= 2"),
        ("raft.up > 1", "raft.alive >= 2", "raft.up == 3"),
        ("raft.up >= {raft.quorum}", "raft.alive >= 2", "raft.up <= 3"),
        ("raft.alive >= {raft.quorum}", "raft.alive >= 2", "raft.voters >= 3"),
        ("leader != none", "raft.alive >= 2", "leader != n2"),
        ("n2.role != none", "n2.status != down", "n2.role != leader"),
        ("kv.order != none", "make it a goal", "kv.order == none"),
        ("web.replicas != none", "make it a goal", "web.constraints != none"),
    ],
)
def test_a_rule_whose_variable_vanishes_gets_advice_but_the_same_goal_does_not(wrong, advice, harmless):
    (warning,) = warnings_for(f'rules.Mine = ["{wrong}", "{harmless}"]')
    assert warning.startswith(f'line 5: "{wrong}": ')
    assert advice in warning
    assert not warnings_for(f'goals.Mine = "{wrong}"')


def test_conditions_are_checked_once_wherever_they_stand():
    warnings = warnings_for("""requires = "term == a"
        [[step.trial]]
        text = "A"
        kill = "n1"
        otherwise = "B"
        until = "term == b"
        [[step.case]]
        setup = { wait = "term == c" }
        solution = { wait = "term == d" }""")
    assert [warning.partition(":")[0] for warning in warnings] == ["line 5", "line 11", "line 17", "line 18"]


def test_a_lesson_that_adds_nodes_may_name_and_count_them():
    assert not warnings_for('[[step]]\ntext = "A"\nrun = "swarm join"\nuntil = ["leader == n5", "raft.up == 5"]')


def test_the_packaged_lessons_get_no_warning():
    lessons = [load_tour(check_command), *(find_lesson(name, Path()) for name in packaged_lessons())]
    assert [warning for lesson in lessons for warning in find_mistakes(lesson)] == []
