"""`lesson ls | show | run | check` and `demo`. `cli/lesson` plays lessons, because that needs the command parser."""

import textwrap
from typing import TYPE_CHECKING

from swarmtui.commands.framework.command import Arguments, Command, Completes, Needs, flag, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.follow_ups import OpenLesson
from swarmtui.commands.framework.options.share import SHARE_OPTIONS
from swarmtui.commands.framework.output import Column, Document, Listing, Note, Row
from swarmtui.lessons.progress import finished_lessons, first_unfinished
from swarmtui.lessons.syllabus import PART_OF_LESSON
lazy from swarmtui.commands.local.teaching.catalogue import find_lesson, lesson_text, packaged_lessons

if TYPE_CHECKING:
    from swarmtui.lessons.lesson import Lesson, LessonStep

NUMBER = Column("NO", "Number")
NAME = Column("NAME", "Name")
TITLE = Column("TITLE", "Title")
PART = Column("PART", "Part")
DONE = Column("DONE", "Done")
COLUMNS = (PART, NAME, TITLE, DONE, NUMBER)
PLAIN_COLUMNS = (NUMBER, NAME, TITLE, Column("STEPS", "Steps"), PART)
SCRIPT_WIDTH = 78


async def run_ls(context: Context, arguments: Arguments) -> None:
    lessons = [find_lesson(name, context.place.working_directory) for name in packaged_lessons()]
    finished = finished_lessons()
    rows = [
        Row(
            {
                "Number": lesson.number,
                "Name": lesson.name,
                "Title": lesson.title,
                "Steps": len(lesson.steps),
                "Part": PART_OF_LESSON[lesson.name],
                "Exercise": lesson.is_exercise,
                "Done": lesson.name in finished,
            },
            default_table_cells={"Done": "yes" if lesson.name in finished else ""},
        )
        for lesson in lessons
    ]
    context.out.show(Listing(COLUMNS, rows, quiet="Name", plain_columns=PLAIN_COLUMNS))
    if context.place.is_terminal and (name := first_unfinished()):
        context.out.show(
            Note(f"take them from the top; the basics need about 45 minutes\nto take {name}: swarmtui lesson run")
        )


async def run_show(context: Context, arguments: Arguments) -> None:
    if arguments.get_flag("toml"):
        _, _, toml = lesson_text(arguments.value(LESSON), context.place.working_directory)
        text = toml.rstrip()
    else:
        text = _format_lesson(find_lesson(arguments.value(LESSON), context.place.working_directory))
    context.out.show(Document({"Text": text}, text))


def _format_lesson(lesson: Lesson) -> str:
    """Format a lesson as sections of labelled paragraphs, leaving out the empty paragraphs."""
    prediction = lesson.prediction
    sections = [{"Lesson": lesson.title, "goal": lesson.goal, "notes": lesson.notes}]
    if prediction is not None:
        sections.append({"Predict": prediction.question, "answer": f"{prediction.answers[0]}. {prediction.because}"})
    for number, step in enumerate(lesson.steps, 1):
        sections.append(
            {
                f"Step {number}": step.text,
                "keeps": ", ".join(f"{{{variable}}} as {{{name}}}" for name, variable in step.remember),
                "runs": "; ".join(step.run),
                "fails": "; ".join(step.fails),
                "answer": step.read and f"{{{step.read}}}",
                **_exercise_paragraphs(step),
                "then": step.then,
                "notes": step.notes,
            }
        )
    if lesson.closing or lesson.docker:
        sections.append({"End": lesson.closing, "docker": "; ".join(lesson.docker)})
    sections.append({"{...}": "is filled in from the cluster while the lesson runs."})
    return "\n\n".join(map(_format_section, sections))


def _exercise_paragraphs(step: LessonStep) -> dict[str, str]:
    exercise = step.exercise
    if exercise is None:
        return {}
    paragraphs = {
        "goals": "; ".join(goal.text for goal in exercise.goals),
        "tests": "; ".join(trial.step.text for trial in exercise.trials),
        "rules": "; ".join(rule.text for rule in exercise.rules),
        **{f"hint {number}": hint for number, hint in enumerate(exercise.hints, 1)},
        "solution": exercise.solution_text,
    }
    for number, case in enumerate(step.cases, 1):
        assert case.step.exercise is not None
        paragraphs[f"case {number}"] = f"{case.step.then} Solution: {case.step.exercise.solution_text}"
    return paragraphs


def _format_section(paragraphs: dict[str, str]) -> str:
    return "\n".join(_labelled_paragraph(label, text) for label, text in paragraphs.items() if text)


def _labelled_paragraph(label: str, text: str) -> str:
    return textwrap.fill(text, SCRIPT_WIDTH, initial_indent=f"{label:9}", subsequent_indent=" " * 9)


async def run_run(context: Context, arguments: Arguments) -> None:
    name = arguments.get(LESSON_TO_RUN) or first_unfinished()
    if name is None:
        context.out.show(Note("you have done every lesson; name one to take it again, or go on with: swarmtui lab"))
        return
    context.follow_up = OpenLesson(name, check=arguments.get_flag("check"), notes=arguments.get_flag("notes"))


async def run_check(context: Context, arguments: Arguments) -> None:
    context.follow_up = OpenLesson(arguments.get_text("file"), only_validates=True)


async def run_demo(context: Context, arguments: Arguments) -> None:
    if not context.place.can_show_console:
        raise CommandFailed("the demo needs a terminal; to start a cluster without one: swarmtui up -d")
    context.follow_up = OpenLesson("", is_tour=True, loops=arguments.get_flag("loop"))


LESSON = positional("lesson", "A number or name from lesson ls, or a file", completes=Completes.FILE)
LESSON_TO_RUN = positional(
    "lesson", "A number, name or file (default: the first that is not done)", required=False, completes=Completes.FILE
)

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
        summary="List the course's lessons and exercises, and which are done",
        parameters=(flag("-q --quiet", "Only show names"),),
        run=run_ls,
        needs=Needs.NOTHING,
    ),
    Command(
        name=("lesson", "run"),
        summary="Run a lesson in the console, on a temporary cluster",
        detail="Press Page Down or . to continue, Page Up to go back, and q to quit and delete the lesson's "
        "cluster. After a built-in lesson, Page Down begins the next. In an exercise, h gives a hint. "
        "Like a cluster file, a lesson file can run programs as your user.",
        parameters=(
            flag("--check", "Run without a terminal, with fast timings; stop at the first failing step"),
            flag("--notes", "Show speaker notes"),
            *SHARE_OPTIONS,
            LESSON_TO_RUN,
        ),
        run=run_run,
        needs=Needs.NOTHING,
        in_console=False,
        examples=("lesson run", "lesson run split-vote --notes", "lesson run mine.toml --check"),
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
