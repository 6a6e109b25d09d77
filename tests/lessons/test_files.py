"""Lesson files: the built-in ones are complete, and mistakes are reported with their lines."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.cli.lesson import check_command
from swarmtui.commands.local.teaching.catalogue import find_lesson, load_tour, packaged_lessons
from swarmtui.lessons import lesson_file
from swarmtui.lessons.lesson_file import parse_lesson
from swarmtui.lessons.variables import LessonCondition, fill_placeholders
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.toml import key_lines
from tests.lessons.samples import BEGINNING

EXERCISE = 'goals.Up = "leader == n1"\nsolution = "heal"\n'


def test_each_lesson_has_notes_a_reset_and_one_number_to_read():
    lessons = [find_lesson(name, Path(), check_command) for name in packaged_lessons()]
    lessons.sort(key=lambda lesson: lesson.number)
    assert [lesson.number for lesson in lessons] == list(range(1, 25))
    assert [lessons[at].name for at in (0, 1, 8, 9)] == ["first-election", "kill-leader", "catch-up", "one-write"]
    for lesson in lessons[:16]:
        assert 4 <= len(lesson.steps) <= 8
        assert sum(bool(step.read) for step in lesson.steps) == 1
        assert lesson.notes
        assert lesson.reset.run


def test_no_packaged_step_relies_on_the_slow_motion_of_an_earlier_one():
    lessons = [load_tour(check_command), *(find_lesson(name, Path()) for name in packaged_lessons())]
    for lesson in lessons:
        is_slow = False
        for step in (*lesson.setup, *lesson.steps):
            paces = [command for command in step.run if command.startswith("pace")]
            assert not is_slow or step.run[0] in paces, step.text  # a presenter may talk for longer than it lasts
            is_slow = bool(paces) and paces[-1] not in ("pace stop", "pace 1")
        assert not is_slow


def test_the_examples_in_the_manual_are_valid():
    page = (Path(__file__).parents[2] / "docs/reference/lessons.md").read_text()
    examples = [part.split("```")[0] for part in page.split("```toml\n")[1:]]
    assert [parse_lesson(text, "mine", check_command).is_exercise for text in examples] == [False, True]


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ('run = "kil n1"', "did you mean 'kill'"),
        ('run = ["heal", "down"]', "cannot be used in a lesson"),
        ('fails = "kil n1"', "did you mean 'kill'"),
        ('run = "pace 0"', "invalid pace"),
        ('run = "kv put \'a"', "quotation"),
        ('run = "fill 5000"', "at most 1000"),
        ('run = "offer n1"', "missing argument 'KEY'"),
        ('run = "pause n9"', "no node n9"),
        ('run = "partition n1 / n9"', "no node n9"),
        ('run = "offer n9 a b"', "no node n9"),
        ('run = "ask --stale n9 a"', "no node n9"),
        ('until = "leader is n2"', "invalid condition"),
        ('until = "n1.last > commit"', "write {commit}"),
        ('until = "term > 2 and commit > 3"', 'write a list: ["term > 2", "commit > 3"]'),
        ('until = "n1.trem > 2"', "did you mean n1.term"),
        ('then = "{n9.term}"', "no such node"),
        ('remember = { term = "term" }', "is already defined"),
        ('within = "1h"', "at most 600s"),
        ('pane = "task"', "did you mean tasks"),
        ('untill = "term > 1"', "did you mean until"),
        ('messages = "entry last"', "an entry's index"),
        ('goals.Up = "leader == n1"\nsolution = "kil n1"', "did you mean 'kill'"),
        ('solution = "heal"\ngoals = "leader == n1"', "texts with their conditions"),
        (EXERCISE + 'rules = { Stay = "trem > 1" }', "did you mean term"),
        (EXERCISE + 'run = "heal"', "the student solves"),
        (EXERCISE + 'trial = "n1"', "[[step.trial]]"),
        (EXERCISE + '[[step.trial]]\ntext = "A"\notherwise = "B"\nkill = "n9"', "no node n9"),
        (EXERCISE + '[[step.case]]\nsetup = "heal"\nsolution = "down"', "cannot be used in a lesson"),
        ("then = ", "invalid TOML"),
        ("[[step]]", "step.3.text: is missing"),
        ("[cluster]\nmanagers = 0", "cluster.managers"),
    ],
)
def test_an_invalid_lesson_is_reported_with_its_line(wrong, message):
    text = BEGINNING + wrong
    with pytest.raises(InvalidClusterFile) as caught:
        parse_lesson(text, "mine", check_command)
    assert message in str(caught.value)
    assert (caught.value.line, caught.value.others) == (len(text.splitlines()), ())


@pytest.mark.parametrize(
    ("condition", "holds"),
    [
        ("term > 9", True),
        ("term <= {old}", False),
        ("leader != n1", False),
        ("leader == none", True),
        ("n3.commit == {commit}", False),
    ],
)
def test_conditions_are_evaluated_against_the_variables(condition, holds):
    assert LessonCondition.parse(condition).holds({"term": "10", "old": "2"}) is holds


def test_values_and_joined_nodes_are_not_reported_as_unknown_nodes():
    assert parse_lesson(
        BEGINNING + 'run = ["kv put a n9", "offer n1 a n9", "swarm join", "kill n9"]', "mine", check_command
    )


@pytest.mark.slow
def test_lesson_show_prints_the_variable_placeholders(tmp_path):
    script = subprocess.check_output([sys.executable, "-m", "swarmtui", "lesson", "show", "4"], cwd=tmp_path, text=True)
    assert "answer   {n1.last}" in script
    assert "keeps    {n1.last} as {row}" in script


def test_variables_and_templates_are_not_treated_as_placeholders():
    assert fill_placeholders("{term} ${HOME} {{.Task.Slot}}", {"term": "2"}) == "2 ${HOME} {{.Task.Slot}}"


def test_the_file_is_scanned_for_lines_once_however_many_errors_it_has(monkeypatch):
    scans = []
    monkeypatch.setattr(lesson_file, "key_lines", lambda text: scans.append(text) or key_lines(text))
    with pytest.raises(InvalidClusterFile) as refusal:
        parse_lesson(BEGINNING + "".join(f"k{number} = 1\n" for number in range(50)), "mine", check_command)
    assert (len(scans), refusal.value.line) == (1, 9)


@pytest.mark.parametrize(("variables", "is_disproved"), [({}, False), ({"term": "2"}, False), ({"term": "3"}, True)])
def test_only_a_value_that_was_read_can_break_a_rule(variables, is_disproved):
    assert LessonCondition.parse("term == 2").is_disproved(variables) is is_disproved


@pytest.mark.parametrize("line", ['destroy = "../n1"', 'visit = "web"'])
def test_only_the_lessons_own_nodes_and_services_can_be_destroyed_or_visited(line):
    with pytest.raises(InvalidClusterFile) as refusal:
        parse_lesson(f"{line}\n{BEGINNING}", "mine", check_command)
    assert refusal.value.line == 1
