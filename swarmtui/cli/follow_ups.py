"""Runs the follow-up of a command, which needs its own event loop: the console, a recording, a lesson or the lab."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

import trio
from msgspec.structs import replace

from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.follow_ups import (
    ExamineRafts,
    ListLab,
    MakeDockerRecording,
    MakeRecording,
    OpenConsole,
    OpenDockerConsole,
    OpenLab,
    OpenLesson,
    OpenOwnRaft,
    OpenReplay,
    WriteSkeleton,
)
from swarmtui.commands.framework.options.share import share_address
from swarmtui.commands.framework.output import Line
from swarmtui.commands.workspace.selection.project import selecting_options
from swarmtui.interpreter.exit_codes import DONE
from swarmtui.interpreter.terminal import Terminal
from swarmtui.util.exception_groups import primary_error
lazy from swarmtui.cli.lab import run_lab
lazy from swarmtui.cli.lab_student import open_own_raft, run_test, write_skeleton
lazy from swarmtui.cli.lesson import open_lesson
lazy from swarmtui.console.record import record, record_docker
lazy from swarmtui.console.replay_app import replay
lazy from swarmtui.console.share.session import serve_viewers
lazy from swarmtui.console.start import open_console, open_docker_console

if TYPE_CHECKING:
    from swarmtui.console.share.presenter import Share

RunCommand = Callable[[Command, Context, Arguments], int]


def run_follow_up(command: Command, context: Context, arguments: Arguments, terminal: Terminal, run: RunCommand) -> int:
    """Open the console, lesson, lab or recording that the command requested, and return the exit code.

    `run` runs a command in a new event loop. The console needs it for the rest of an `up` that has not finished.
    """
    request = context.follow_up
    try:
        with _share_if_asked(context, arguments) as share:
            if isinstance(request, MakeRecording | OpenReplay):
                return _record_or_replay(request, terminal, share)
            if isinstance(request, OpenDockerConsole | MakeDockerRecording):
                return _observe_docker(request, terminal, share)
            if isinstance(request, OpenLesson):
                return _open_lesson(context, request, terminal, share)
            if isinstance(request, ListLab | OpenLab):
                return run_lab(context, request, share)
            if isinstance(request, OpenOwnRaft):
                return open_own_raft(context, request, share)
            if isinstance(request, WriteSkeleton):
                return write_skeleton(context, request)
            if isinstance(request, ExamineRafts):
                return run_test(context, request, terminal)
            if isinstance(request, OpenConsole):
                return _open_console(request, command, context, share, run)
    except CommandFailed as error:
        return terminal.report(error)
    return DONE


@contextmanager
def _share_if_asked(context: Context, arguments: Arguments) -> Iterator[Share | None]:
    """Share the screen while the body runs, or yield None without `--share`. Raises CommandFailed."""
    address = share_address(arguments)
    if address is None:
        yield None
        return
    if not context.place.can_show_console:
        raise CommandFailed("--share needs a terminal")
    with serve_viewers(address) as share:
        context.out.show(Line(f"sharing this screen, read-only, at {share.url}"))
        yield share


def _open_console(
    console: OpenConsole, command: Command, context: Context, share: Share | None, run: RunCommand
) -> int:
    rest_of_up = console.rest_of_up

    def finish_command() -> int:
        if rest_of_up is None:
            return DONE
        return run(replace(command, run=rest_of_up.finish), context, Arguments({}))

    return open_console(
        console.directory, console.watch, rest_of_up, finish_command, share, selecting_options(context.place)
    )


def _record_or_replay(request: MakeRecording | OpenReplay, terminal: Terminal, share: Share | None) -> int:
    try:
        if isinstance(request, OpenReplay):
            return replay(request, terminal, share)
        trio.run(record, request, terminal)
    except Exception as group:
        return terminal.report(primary_error(group))
    return DONE


def _observe_docker(request: OpenDockerConsole | MakeDockerRecording, terminal: Terminal, share: Share | None) -> int:
    try:
        if isinstance(request, OpenDockerConsole):
            return open_docker_console(request, share)
        trio.run(record_docker, request, terminal)
    except Exception as group:
        return terminal.report(primary_error(group))
    return DONE


def _open_lesson(context: Context, request: OpenLesson, terminal: Terminal, share: Share | None) -> int:
    try:
        return open_lesson(context, request, share)
    except BaseException as group:
        return terminal.report(primary_error(group))
