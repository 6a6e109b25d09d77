"""Every command that a lesson shows can be typed at its `:` line."""

import re
from collections.abc import Iterator
from pathlib import Path

import attrs
import pytest

from swarmtui.cli.lesson import check_command
from swarmtui.commands.cluster.query.quorum_advice import RESTORE
from swarmtui.commands.local.teaching.catalogue import find_lesson, load_tour, packaged_lessons
from swarmtui.console.actions.lesson_commands import second_terminal_advice
from swarmtui.console.keys.commands import expand_short_form
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.interpreter.typed_line import split_commands
from swarmtui.lessons.lesson import Exercise, Lesson, LessonStep, split_client
from swarmtui.lessons.variables import PLACEHOLDER

# In a sentence, a command ends at punctuation or at one of these words. The last is a verb, such as "adds".
NEXT_WORDS = "→|and|or|to|would|[a-z]{3,}s"
COMMAND_IN_TEXT = re.compile(rf"(?:(?<!\S):|: (?=swarmtui ))([a-z].*?)(?=[.,](?: |$)| (?:{NEXT_WORDS}) |$)")


def shown_lines(part: object) -> Iterator[str]:
    """Yield the command lines in a lesson, or in any part of one."""
    match part:
        case str():
            yield from COMMAND_IN_TEXT.findall(part)
        case tuple():
            for item in part:
                yield from shown_lines(item)
        case Lesson():
            yield from (*part.docker, part.next_command)
        case LessonStep():
            yield "; ".join(part.commands)
        case Exercise():
            yield from shown_lines(part.solution_text)
    if attrs.has(type(part)):
        yield from shown_lines(attrs.astuple(part, recurse=False))


def advice_for(line: str) -> list[str]:
    """Return the commands that the console offers in place of this line."""
    return [row.strip() for row in second_terminal_advice(split_commands(line), "lesson") if row.startswith(" ")]


@pytest.mark.slow
def test_the_commands_of_all_pages_hints_and_next_steps_are_accepted():
    lessons = (load_tour(check_command), *(find_lesson(name, Path()) for name in packaged_lessons()))
    lines = {PLACEHOLDER.sub("1", line) for line in shown_lines(lessons)}
    assert {"pace stop; kill n1", "A: kv get balance; B: kv get balance", "explain web", "swarmtui lab"} <= lines
    for line in sorted(lines):
        if advice := advice_for(line):
            assert all(parse(split_line(row.strip(":&"))).command for row in advice), line
            continue
        for command in split_commands(line):
            _, words = split_client(list(command.words))
            check_command(expand_short_form(words))


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("docker node ls  # shows the nodes", ["swarmtui --cluster lesson docker node ls", ":node ls"]),
        ("docker kill web", ["swarmtui --cluster lesson docker kill web"]),
        ("docker swarm join-token manager", [":swarm join --role manager"]),
        ("swarm join-token manager", [":swarm join --role manager"]),
        ("swarmtui lab", ["swarmtui lab"]),
        ("swarmtui --cluster lesson docker info", ["swarmtui --cluster lesson docker info"]),
        (RESTORE, ["swarmtui --cluster lesson down --volumes &&", "swarmtui --cluster lesson up --restore FILE"]),
        ("scale web=2; exec web sh; record a.rec; theme; down --help; nonsense", []),
    ],
)
def test_a_command_that_needs_a_shell_is_answered_with_the_line_for_a_second_terminal(line, advice):
    assert advice_for(line) == advice
