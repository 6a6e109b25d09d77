"""Loads a lesson, starts its cluster, and opens it in the console or runs it as a check."""

import random
import signal
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
import trio

from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.follow_ups import OpenLesson
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.commands.framework.request_log import RequestLog
from swarmtui.commands.local.teaching.catalogue import find_lesson, load_tour
from swarmtui.commands.local.teaching.own_cluster import lesson_cluster, with_fast_timings
from swarmtui.commands.local.teaching.player import Player, RuleBroken
from swarmtui.commands.local.teaching.referee import Referee
from swarmtui.interpreter.captured_run import run_captured
from swarmtui.interpreter.exit_codes import DONE
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.lessons.course import Course, Turn
from swarmtui.lessons.lesson import Lesson, LessonStep
from swarmtui.lessons.mistakes import find_mistakes
from swarmtui.lessons.syllabus import OPENING_SCENES
lazy from swarmtui.cli.lab import show_opening_scene
lazy from swarmtui.console.lesson_app import LessonApp, Sequel, show_lesson
lazy from swarmtui.console.tour_app import TourApp

if TYPE_CHECKING:
    from swarmtui.console.share.presenter import Share


def open_lesson(context: Context, request: OpenLesson, share: Share | None) -> int:
    """Validate, check or show the lesson, as the request asks, and return the exit code."""
    if request.is_tour:
        lesson = load_tour(check_command)
    else:
        lesson = find_lesson(request.lesson, context.place.working_directory, check_command)
    if request.only_validates or request.check:
        for mistake in find_mistakes(lesson):
            context.out.show(Note(f"warning: {request.lesson}: {mistake}"))
    if request.only_validates:
        steps = counted(len(lesson.steps), "step")
        advice = f"test it with: swarmtui lesson run --check {request.lesson}"
        context.out.show(Line(f"{request.lesson} is a valid lesson with {steps}; {advice}"))
        return DONE
    if request.check:
        for variant in attrs.evolve(lesson, cluster=with_fast_timings(lesson.cluster)).variants():
            with _started(context, variant) as (directory, player):
                trio.run(check_lesson, context, directory, variant, player)
        context.out.show(Line(f"{lesson.name}: passed"))
        return DONE
    if not context.place.can_show_console:
        raise CommandFailed(f"a lesson needs a terminal; without one: swarmtui lesson run --check {request.lesson}")
    return _show_lessons(context, lesson, request, share)


@contextmanager
def _started(context: Context, lesson: Lesson) -> Iterator[tuple[Path, Player]]:
    player = Player(run_command)
    context.out.show(Line(f"{lesson.title}: starting a cluster of {counted(len(lesson.cluster.nodes), 'node')}"))
    with _interrupt_on_signals(), lesson_cluster(context, lesson, player) as directory:
        yield directory, player


def _show_lessons(context: Context, lesson: Lesson, request: OpenLesson, share: Share | None) -> int:
    """Show this lesson and those that follow it, each on a new cluster, until the user quits. Return the exit code."""
    answers: Sequence[str] = ()
    is_new = True
    while True:
        scene = OPENING_SCENES.get(lesson.name) if is_new and lesson.number else None
        if scene and (scene_code := show_opening_scene(context.out, scene, share)) is not None:
            return scene_code
        variant = random.choice(lesson.variants())
        with _started(context, variant) as (directory, player):
            app: LessonApp
            if request.is_tour:
                app = TourApp.for_cluster(directory, variant, player, answers=answers, loops=request.loops)
            else:
                app = LessonApp.for_cluster(directory, variant, player, answers=answers, notes=request.notes)
            code = show_lesson(app, share)
        if app.sequel is None:
            break
        answers = app.course.answers if app.sequel is Sequel.SAME_PAGE else ()
        is_new = app.sequel is Sequel.NEXT_LESSON
        if is_new:
            lesson = find_lesson(lesson.next_name, context.place.working_directory, check_command)
    if code == DONE:
        parts = (f"deleted the {lesson.noun}'s cluster", app.course.advice_after_quitting)
        context.out.show(Line("; ".join(part for part in parts if part)))
    return code


def check_command(argv: Sequence[str]) -> None:
    """Raise ValueError unless a lesson may run this command line."""
    try:
        parsed = parse(argv)
    except UsageProblem as problem:
        raise ValueError(str(problem)) from None
    if parsed.command is None or not parsed.command.in_console or parsed.cluster:
        raise ValueError(f"{' '.join(argv)!r} cannot be used in a lesson; only console commands are allowed")


async def run_command(cluster: Cluster, argv: Sequence[str], request_log: RequestLog) -> str:
    """Run a lesson's command and return its error message, or "" if it succeeded."""
    # `stays_connected` is off because the cluster ends with the lesson, so nothing needs to outlast the command.
    answer = await run_captured(cluster, argv, stays_connected=False, request_log=request_log)
    if not answer.exit_code:
        return ""
    return answer.error or f"exit code {answer.exit_code}"


@contextmanager
def _interrupt_on_signals() -> Iterator[None]:
    """Turn SIGTERM into Ctrl-C and ignore SIGHUP, so that the cluster is always deleted.

    A closed terminal is still detected by the next read or write.
    """

    def interrupt(*_: object) -> None:
        signal.raise_signal(signal.SIGINT)

    previous_handlers = {
        signal.SIGTERM: signal.signal(signal.SIGTERM, interrupt),
        signal.SIGHUP: signal.signal(signal.SIGHUP, lambda *_: None),
    }
    try:
        yield
    finally:
        for number, handler in previous_handlers.items():
            signal.signal(number, handler)


async def check_lesson(context: Context, directory: Path, lesson: Lesson, player: Player) -> None:
    """Play every page without a screen, and print its text. Raises CommandFailed at the first step that fails."""
    course = Course(lesson, player.variables)
    async with connect_to(directory) as cluster, trio.open_nursery() as nursery:
        await nursery.start(player.run_client, cluster)
        while not (page := course.page).is_last:
            parts = (f"{page.place}:", page.verdict, page.text)
            context.out.show(Line(" ".join(part for part in parts if part)))
            for step in page.steps:
                await _check_step(context.out, lesson, step, player, cluster)
            course.turn_page(Turn(player.variables))
        nursery.cancel_scope.cancel()


async def _check_step(out: Output, lesson: Lesson, step: LessonStep, player: Player, cluster: Cluster) -> None:
    place = f"{lesson.name}: line {step.line}"
    referee = Referee(player)
    try:
        await referee.play(step, cluster, plays_solution=True)
        if step.read and step.read not in player.variables:
            raise CommandFailed(f"there is no {step.read} to read")
    except (CommandFailed, RuleBroken) as error:
        raise CommandFailed(f"{place}: {error}") from None
    finally:
        if referee.needed_no_solution:
            advice = "add a goal that only the solution reaches, or let the setup wait for its effect"
            out.show(Note(f"warning: {place}: all goals hold before the student acts; {advice}"))
