"""The course has one order, in which no word is used before it is explained."""

import re
from pathlib import Path

import pytest

from swarmtui.cli.lesson import check_command
from swarmtui.commands.local.teaching.catalogue import find_lesson, load_tour, packaged_lessons
from swarmtui.lessons.course import Course, Page, Turn
from swarmtui.lessons.syllabus import ORDER

GUIDES = Path(__file__).parents[2] / "docs/guides"
# The beginning of a word, and a phrase of the page that explains it.
EXPLANATIONS = {
    "node": "stands for one machine",
    "manager": "a node that stores data",
    "client": "A client is",
    "write": "a request to change",
    "acknowledg": "told the client",
    "log": "the list of all changes",
    "cluster": "Nodes that work together",
    "leader": "only one manager, the leader",
    "follower": "its followers, copy",
    "consensus": "is called consensus",
    "timer": "is an election timer",
    "pre-vote": "This trial",
    "candidate": "has voted for itself",
    "majority": "more than half",
    "term": "Elections are numbered",
    "heartbeat": "regular messages",
    "index": "its position",
    "no-op": "an empty one",
    "AppendEntries": "in the message",
    "commit": "committed: final",
    "appl": "To apply an entry is",
    "service": "A service names a program",
    "task": "Each copy is a task",
    "desired state": "is the desired state",
    "slot": "names a slot",
    "schedul": "chose a node",
    "worker": "no log and no vote",
    "quorum": "also called a quorum",
    "partition": "carries no messages",
    "mutual exclusion": "only one manager at a time",
    "linearizable": "reflects every write",
    "compare-and-swap": "a write with a condition",
    "lock": "only one client can hold",
    "lease": "a time limit",
    "drain": "To drain a node is",
    "snapshot": "saves its state",
    "voter": "The managers that vote",
    "learner": "does not count",
}


@pytest.fixture(scope="module")
def pages() -> list[Page]:
    found = []
    for name in ORDER:
        course = Course(find_lesson(name, Path()), {})
        found.append(course.page)
        while not course.page.is_last:
            course.turn_page(Turn({}))
            found.append(course.page)
    return found


@pytest.mark.parametrize(
    ("name", "outcome", "next_name"),
    [("kill-leader", "whoever wins has the write", "takeover"), ("power-cuts", "got every page", "rolling-update")],
)
def test_a_lesson_is_finished_once_it_has_shown_its_outcome(name, outcome, next_name):
    course = Course(find_lesson(name, Path()), {})
    while outcome not in course.page.text:
        assert course.advice_after_quitting == f"to start it again: swarmtui lesson run {name}"
        course.turn_page(Turn({}))
    course.browse(-1)
    assert course.is_finished
    assert course.advice_after_quitting == f"next: swarmtui lesson run {next_name}"


def test_an_exercise_that_ended_with_a_broken_rule_is_not_finished():
    course = Course(find_lesson("power-cuts", Path()), {})
    course.turn_page(Turn({}, broken_rule="No request fails"))
    assert course.advice_after_quitting == "to start it again: swarmtui lesson run power-cuts"


def test_the_tour_leads_to_the_course_from_any_page():
    assert Course(load_tour(check_command), {}).advice_after_quitting == "next: swarmtui lesson run why-replicate"


def test_a_word_is_explained_on_the_first_page_that_uses_it(pages):
    for word, explanation in EXPLANATIONS.items():
        first = next(page for page in pages if re.search(rf"\b{word}", page.text, re.IGNORECASE))
        assert explanation in first.text, word


def test_the_tour_and_each_last_page_name_the_next_lesson(pages):
    commands = [load_tour(check_command).next_command, *(page.next_command for page in pages if page.is_last)]
    assert commands == [*(f"swarmtui lesson run {name}" for name in ORDER), "swarmtui lab"]


def test_every_packaged_file_is_in_the_course():
    paths = sorted(packaged_lessons().values())
    assert paths == sorted(paths[0].parent.glob("*.toml"))


def test_the_guides_follow_the_order():
    listed = re.findall(r"\| `([\w-]+)` \| ", (GUIDES / "teaching.md").read_text().partition("## Run a lesson")[0])
    assert tuple(listed) == ORDER
    planned = re.findall(r"\| `swarmtui lesson run ([\w-]+)`", (GUIDES / "raft-workshop.md").read_text())
    assert planned
    assert tuple(planned) == ORDER[: len(planned)]


@pytest.mark.parametrize(
    ("name", "turns", "promise"),
    [
        ("kill-leader", 3, "returns to this step"),
        ("spare-managers", 1, "returns to this step"),
        ("spare-managers", 3, "returns to step 1/3"),
    ],
)
def test_a_failure_names_the_step_that_a_new_cluster_can_reach_without_the_student(name, turns, promise):
    course = Course(find_lesson(name, Path()), {})
    for _ in range(turns):
        course.turn_page(Turn({}))
    course.turn_page(Turn({}, failure="timed out"))
    assert promise in course.page.text
