"""Runs a parsed command in the shell: finds the cluster, prints the output and returns the exit code.

The user never sees a traceback. An unexpected error is written to a file, and the error message names that file.
"""

import os
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from functools import cache
from select import POLLERR, POLLHUP, poll
from typing import IO, TYPE_CHECKING

import attrs
import trio

from swarmtui import tentative
from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.commands.framework.command import Arguments, Command, Needs, Risk
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import DockerTarget, Place
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.commands.workspace.selection.project import (
    ProjectNotStarted,
    describe_other_checkout,
    describe_untrusted_cluster,
    select,
    selecting_options,
)
from swarmtui.commands.workspace.selection.scopes import Scope, command_scope
from swarmtui.interpreter.execution import (
    command_pipes,
    internal_error_text,
    reads_project,
    run_with_prompt,
    with_global_options,
    working_directory,
)
from swarmtui.interpreter.exit_codes import DONE, FAILED, INTERRUPTED
from swarmtui.interpreter.formats import Style
from swarmtui.interpreter.grammar import Parsed
from swarmtui.interpreter.help_text import group_help
from swarmtui.interpreter.output_fields import output_fields
from swarmtui.interpreter.terminal import Terminal, shell_terminal
from swarmtui.util.exception_groups import primary_error
lazy from swarmtui.cli.follow_ups import run_follow_up
lazy from swarmtui.commands.docker_swarm.dispatch import run_on_docker
lazy from swarmtui.commands.framework.typed_words import hide_secrets, shell_line
lazy from swarmtui.commands.local.watch.actions import wait_for_project
lazy from swarmtui.commands.workspace.selection.identity import command_intent, refuse_other_project
lazy from swarmtui.interpreter.stopped_cluster import accept_teardown, run_without_cluster

if TYPE_CHECKING:
    from swarmtui.commands.framework.machine_api import Machine

# The streaming commands, which are stopped when their output is closed.
STREAMING_COMMANDS = frozenset({("logs",), ("service", "logs"), ("events",), ("kv", "watch")})
POLL_INTERVAL_S = 0.1


def run_in_shell(parsed: Parsed, when_done: Callable[[], None] | None = None) -> int:
    environment = {**os.environ, "TERM": "dumb"} if parsed.is_plain_in(os.environ) else os.environ
    terminal = shell_terminal(parsed.format, quiet=parsed.is_quiet, environment=environment)
    try:
        return run(parsed, terminal, when_done=when_done)
    except KeyboardInterrupt:
        terminal.close()
        raise


def run(
    parsed: Parsed, terminal: Terminal, machine: Machine | None = None, when_done: Callable[[], None] | None = None
) -> int:
    """Run a parsed command and return its exit code.

    `when_done` is called when a command has succeeded on its cluster and written all its output, before the connections
    are closed. A fork of the warm process uses it to exit at once, which is faster than closing them.
    """
    place = Place(
        selector=os.environ.get(CLUSTER_VARIABLE) or None,
        working_directory=working_directory(),
        environment=os.environ,
        is_terminal=sys.stdin.isatty() and sys.stdout.isatty(),
        docker=DockerTarget(parsed.docker, parsed.may_write) if parsed.docker else None,
        read_input=cache(_read_standard_input),
    )
    place, arguments = with_global_options(parsed, place)
    command = parsed.command
    if command is None:
        if not place.can_show_console and not parsed.docker:
            terminal.out.write(group_help() + "\n")
            return DONE
        command = REGISTRY[("console",)]
        arguments = Arguments.of(command.parameters)
    if machine is None:
        machine = ThisMachine()
    context = Context(out=terminal, place=place, machine=machine)
    context.prints_cells = terminal.form.style in (Style.TABLE, Style.PLAIN)
    can_ask = place.is_terminal
    if parsed.docker:  # ask for confirmation even if standard output is a pipe
        can_ask = sys.stdin.isatty() and sys.stderr.isatty()
    context.confirm = _confirm if can_ask else None
    context.ask = _ask if can_ask else None
    try:
        with command_pipes(command, context.out):
            code = _run_in_trio(command, context, arguments, when_done)
            if code == DONE and context.follow_up is not None:
                code = run_follow_up(command, context, arguments, terminal, _run_in_trio)
    except BrokenPipeError:
        raise
    except Exception as error:
        return _report_unexpected(error, terminal)
    return code


def _run_in_trio(
    command: Command, context: Context, arguments: Arguments, when_done: Callable[[], None] | None = None
) -> int:
    """Run the command under trio, and turn an expected error into a message and an exit code."""
    terminal = context.out
    assert isinstance(terminal, Terminal)
    try:
        execute_function = _execute_until_closed if command.name in STREAMING_COMMANDS else execute
        trio.run(execute_function, command, context, arguments, when_done)
    except BaseException as group:
        error = primary_error(group)
        if isinstance(error, KeyboardInterrupt):
            terminal.fail(f"interrupted; {context.interrupted}" if context.interrupted else "")
            return INTERRUPTED
        return terminal.report(error)
    terminal.close()
    return DONE


async def _execute_until_closed(
    command: Command, context: Context, arguments: Arguments, when_done: Callable[[], None] | None
) -> None:
    """Run a streaming command. Raises BrokenPipeError in a group as soon as the reader closes its output."""
    assert isinstance(context.out, Terminal)
    async with trio.open_nursery() as nursery:
        # Do not wait for a write to fail: `logs -f web | head -2` may have nothing to write for hours.
        nursery.start_soon(_raise_when_closed, context.out.out)
        await execute(command, context, arguments, when_done)
        nursery.cancel_scope.cancel()


async def _raise_when_closed(stream: IO[str]) -> None:
    try:
        descriptor = stream.fileno()
    except OSError:  # an in-memory stream has no descriptor
        return
    poller = poll()
    poller.register(descriptor, POLLHUP)  # macOS reports a hangup only when asked to
    while not any(events & (POLLERR | POLLHUP) for _, events in poller.poll(0)):  # noqa: ASYNC110  (the kernel sets no event)
        await trio.sleep(POLL_INTERVAL_S)
    raise BrokenPipeError


async def execute(
    command: Command, context: Context, arguments: Arguments, when_done: Callable[[], None] | None = None
) -> None:
    """Run the command on the cluster that it selects, and raise its error. See `run` for `when_done`."""
    if isinstance(context.out, Terminal):
        context.out.expect(output_fields(command, arguments, on_docker=context.place.docker is not None))
    if context.place.docker is not None:
        await run_on_docker(command, context, arguments)
        return
    if isinstance(context.out, Terminal):
        context.out.selection = selecting_options(context.place)
    if warning := describe_untrusted_cluster(context.place, context.machine):
        context.out.show(Note(warning))
    if command.needs is Needs.NOTHING:
        await command.run(context, arguments)
        return
    if arguments.if_declared("no_up"):
        await wait_for_project(context, arguments)
    scope = command_scope(command, arguments)
    try:
        directory = select(context.place, context.machine, scope).directory
    except ProjectNotStarted as error:
        if accept_teardown(context, command, arguments, str(error)):
            return
        raise
    if note := describe_other_checkout(context.place, directory):
        context.out.show(Note(note))
    # A command that may change something must not act on a cluster that was created for another project.
    if command.risk is not Risk.READ or scope is Scope.OWN_CLUSTER:
        for note in refuse_other_project(context.place, context.machine, directory, command_intent(command, arguments)):
            context.out.show(Note(note))
    is_stopped = not context.machine.is_running(directory)
    if is_stopped and await run_without_cluster(context, command, arguments, directory):
        return
    if reads_project(command):  # the command must read the selected cluster's project
        context.place = attrs.evolve(context.place, selector=str(directory))
    async with context.machine.connect(directory) as cluster:
        context.connected_cluster = cluster
        context.interrupted = command.interrupted
        await run_with_prompt(command, context, arguments)
        if when_done is not None and context.follow_up is None:
            assert isinstance(context.out, Terminal)
            context.out.close()
            when_done()


def _report_unexpected(error: Exception, terminal: Terminal) -> int:
    """Write an internal error's traceback to a file, and print one line that names the file."""
    details = "".join(traceback.format_exception(error))
    try:
        handle, name = tempfile.mkstemp(prefix=f"swarmtui-error-{time.strftime('%Y%m%d-%H%M%S')}-", suffix=".txt")
        with os.fdopen(handle, "w", encoding="utf-8", errors="replace") as file:
            file.write(f"swarmtui {shell_line(hide_secrets(sys.argv[1:]))}\n\n{details}")
        details_note = f"details are in {name}"
    except OSError:
        details_note = "details could not be written"
    terminal.fail(f"{internal_error_text(error)}; {details_note}, please report it")
    return FAILED


def _read_standard_input(limit: int) -> bytes:
    """Read standard input. The caller must cache the result, since a command may read its project several times."""
    tentative.require_own_process()  # the data could not be read a second time
    return sys.stdin.buffer.read(limit)


def _confirm(question: str) -> bool:
    """Ask a yes-or-no question on the terminal. Anything but yes, including end-of-file, means no."""
    return _ask(f"{question} [y/N]").lower() in ("y", "yes")


def _ask(question: str) -> str:
    sys.stderr.write(f"{question} ")
    sys.stderr.flush()
    return sys.stdin.readline().strip()
