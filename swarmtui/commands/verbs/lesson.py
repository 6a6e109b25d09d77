"""`lesson ls | show | run | check` and `demo`. `cli/lesson` plays lessons, because that needs the command parser."""

from __future__ import annotations

import textwrap
from typing import TYPE_CHECKING

from swarmtui.commands.framework.command import Arguments, Command, Completes, Context, Needs, flag, positional
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.follow_ups import OpenLesson
from swarmtui.commands.framework.output import Column, Document, Listing, Note, Row
from swarmtui.commands.options.share import SHARE_OPTIONS
from swarmtui.lessons.syllabus import FIRST_COMMAND, PART_OF_LESSON

if TYPE_CHECKING:
    from swarmtui.lessons.lesson import Lesson

COLUMNS = (
    Column("NO", "Number"),
    Column("NAME", "Name"),
    Column("TITLE", "Title"),
    Column("STEPS", "Steps"),
    Column("PART", "Part"),
)
SCRIPT_WIDTH = 78


async def run_ls(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.teaching.catalogue import find_lesson, packaged_lessons  # loads the cluster file parser

    lessons = [find_lesson(name, context.place.working_directory) for name in packaged_lessons()]
    rows = [
        Row(
            {
                "Number": lesson.number,
                "Name": lesson.name,
                "Title": lesson.title,
                "Steps": len(lesson.steps),
                "Part": PART_OF_LESSON[lesson.name],
            }
        )
        for lesson in lessons
    ]
    context.out.show(Listing(COLUMNS, rows, quiet="Name"))
    if context.place.is_terminal:
        context.out.show(Note(f"take them from the top; the basics need about 40 minutes\nstart with: {FIRST_COMMAND}"))


async def run_show(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.teaching.catalogue import find_lesson, lesson_text

    if arguments.get_flag("toml"):
        _, _, toml = lesson_text(arguments.value(LESSON), context.place.working_directory)
        text = toml.rstrip()
    else:
        text = _format_lesson(find_lesson(arguments.value(LESSON), context.place.working_directory))
    context.out.show(Document({"Text": text}, text))


def _format_lesson(lesson: Lesson) -> str:
    """Format a lesson as sections of labelled paragraphs, leaving out the empty paragraphs."""
    prediction = lesson.prediction
    sections = [
        {"Lesson": lesson.title, "goal": lesson.goal, "notes": lesson.notes},
        {"Predict": prediction.question, "answer": f"{prediction.answers[0]}. {prediction.because}"},
    ]
    for number, step in enumerate(lesson.steps, 1):
        sections.append(
            {
                f"Step {number}": step.text,
                "keeps": ", ".join(f"{{{variable}}} as {{{name}}}" for name, variable in step.remember),
                "runs": "; ".join(step.run),
                "fails": "; ".join(step.fails),
                "answer": step.read and f"{{{step.read}}}",
                "then": step.then,
                "notes": step.notes,
            }
        )
    sections.append({"{...}": "is filled in from the cluster while the lesson runs."})
    return "\n\n".join(map(_format_section, sections))


def _format_section(paragraphs: dict[str, str]) -> str:
    return "\n".join(_labelled_paragraph(label, text) for label, text in paragraphs.items() if text)


def _labelled_paragraph(label: str, text: str) -> str:
    return textwrap.fill(text, SCRIPT_WIDTH, initial_indent=f"{label:9}", subsequent_indent=" " * 9)


async def run_run(context: Context, arguments: Arguments) -> None:
    context.follow_up = OpenLesson(
        arguments.value(LESSON), check=arguments.get_flag("check"), notes=arguments.get_flag("notes")
    )


async def run_check(context: Context, arguments: Arguments) -> None:
    context.follow_up = OpenLesson(arguments.get_text("file"), only_validates=True)


async def run_demo(context: Context, arguments: Arguments) -> None:
    if not context.place.can_show_console:
        raise CommandFailed("the demo needs a terminal; to start a cluster without one: swarmtui up -d")
    context.follow_up = OpenLesson("", is_tour=True, loops=arguments.get_flag("loop"))


LESSON = positional("lesson", "A number or name from lesson ls, or a file", completes=Completes.FILE)

COMMANDS: tuple[Command, ...] = (
    Command(
        name=("demo",),
        summary="Play a two-minute tour on a temporary cluster",
        detail="The tour kills the leader, drains a node, updates a service, partitions the network, loses the quorum "
        "and recovers. Press any key to take over, and q to quit and delete the cluster.",
        parameters=(
            flag("--loop", "Repeat the tour; after a takeover, restart it once the console is idle"),
            *SHARE_OPTIONS,
        ),
        run=run_demo,
        needs=Needs.NOTHING,
        in_console=False,
    ),
    Command(
        name=("lesson", "ls"),
        summary="List the built-in lessons, in the order of the course",
        parameters=(flag("-q --quiet", "Only show names"),),
        run=run_ls,
        needs=Needs.NOTHING,
    ),
    Command(
        name=("lesson", "run"),
        summary="Run a lesson in the console, on a temporary cluster",
        detail="Press Page Down or . to continue, Page Up to go back, and q to quit and delete the lesson's "
        "cluster. Like a cluster file, a lesson file can run programs as your user.",
        parameters=(
            flag("--check", "Run without a terminal, with fast timings; stop at the first failing step"),
            flag("--notes", "Show speaker notes"),
            *SHARE_OPTIONS,
            LESSON,
        ),
        run=run_run,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("lesson run why-replicate", "lesson run split-vote --notes", "lesson run mine.toml --check"),
    ),
    Command(
        name=("lesson", "show"),
        summary="Print a lesson with its answers and speaker notes",
        parameters=(flag("--toml", "Print the lesson file, to use as a template"), LESSON),
        run=run_show,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("lesson show 4", "lesson show 2 --toml > mine.toml"),
    ),
    Command(
        name=("lesson", "check"),
        summary="Validate a lesson file without running it",
        parameters=(positional("file", completes=Completes.FILE),),
        run=run_check,
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
