"""`lesson run --check`. What the lessons show is tested in `test_lesson_screens`."""

import pytest

from swarmtui.commands.local.teaching.catalogue import packaged_lessons
from tests.lessons.samples import BEGINNING, exercise_with

pytestmark = pytest.mark.cluster

PLAYED_ON_VIRTUAL_CLUSTER = ("spare-managers", "missing-task", "dead-manager", "lost-majority", "three-zones")


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.release if name in PLAYED_ON_VIRTUAL_CLUSTER else ())
        for name in packaged_lessons()
    ],
)
def test_a_lesson_passes_its_check_and_leaves_nothing(cluster, name):
    result = cluster.run("lesson", "run", "--check", name)
    assert "warning" not in result.stderr
    said = result.stdout
    assert said.endswith(f"{name}: passed\n")
    assert not list(cluster.directory.glob("state/*/lessons-done"))
    steps = said[said.index("step 1/") :]  # the goal before them has no variables
    assert "none" not in steps, "a sentence has a variable without a value"
    assert not list(cluster.directory.glob("state/*/lessons/*"))


@pytest.mark.slow
def test_mistakes_and_goals_that_hold_from_the_start_get_warnings_and_still_pass(cluster):
    text = exercise_with("").replace("kv.done == yes", "n2.status != dead")
    (cluster.directory / "mine.toml").write_text(text)
    mistake = 'warning: mine.toml: line 5: "n2.status != dead"'
    assert mistake in cluster.run("lesson", "check", "mine.toml").stderr
    said = cluster.run("lesson", "run", "--check", "mine.toml").stderr
    assert mistake in said
    assert "warning: mine: line 5: all goals hold before the student acts" in said


@pytest.mark.release
def test_an_unmet_condition_times_out_with_its_line_number(cluster):
    (cluster.directory / "mine.toml").write_text(BEGINNING + 'until = "term > 99"\nwithin = "2s"\n')
    said = cluster.run("lesson", "run", "--check", "mine.toml", expect=1).stderr
    assert "line 7: timed out after 2 s waiting for term to be above 99 (it is " in said
    assert not list(cluster.directory.glob("state/*/lessons/*"))


@pytest.mark.release
def test_a_command_that_should_fail_stops_the_lesson_if_it_succeeds(cluster):
    (cluster.directory / "mine.toml").write_text(BEGINNING + 'fails = "kv put a b"\n')
    said = cluster.run("lesson", "run", "--check", "mine.toml", expect=1).stderr
    assert "line 7: running kv put a b: it succeeded, but should have failed" in said


@pytest.mark.release
def test_a_service_starts_beside_the_lessons_file(cluster):
    (course := cluster.directory / "course").mkdir()
    (course / "app.sh").write_text("swarmtui kv put began yes && exec sleep 100")
    text = 'until = "kv.began == yes"\n[services.web]\ncommand = "sh app.sh"\n'
    (course / "mine.toml").write_text(BEGINNING.replace("kill n1", "heal") + text)
    assert cluster.run("lesson", "run", "--check", "course/mine.toml").stdout.endswith("passed\n")
