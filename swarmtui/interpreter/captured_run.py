"""Runs a command for the console or a lesson and captures its output."""

import io
import os
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
import trio

from swarmtui.client import Cluster, NoCluster
from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Document, Item, Note, Output, WaitProgress
from swarmtui.commands.framework.place import DockerTarget, Place
from swarmtui.commands.framework.request_log import RequestLog
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.commands.workspace.selection.project import select
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.execution import (
    command_pipes,
    internal_error_text,
    run_with_prompt,
    with_global_options,
    working_directory,
)
from swarmtui.interpreter.formats import Style
from swarmtui.interpreter.grammar import Parsed, UsageProblem, parse
from swarmtui.interpreter.output_fields import output_fields
from swarmtui.interpreter.terminal import Terminal
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import primary_error
from swarmtui.util.window import window_size
lazy from swarmtui.commands.docker_swarm.dispatch import run_on_docker
lazy from swarmtui.commands.docker_swarm.docker_advice import advised_command

if TYPE_CHECKING:
    from swarmtui.docker_swarm.client import DockerSwarm

COMMAND_TIMEOUT_S = 60.0
USE_SHELL = "run it in the shell of a second terminal"  # quitting would delete a lesson's cluster
OUTPUT_WIDTH_MIN = 74  # columns
PAGE_FRAME_WIDTH = 6  # columns taken by the frame of the console's output page


class WithoutProgress(Terminal):
    """A terminal that drops progress items, since the console already shows the tasks starting."""

    last_document: Document | None = None

    def show(self, item: Item) -> None:
        if isinstance(item, Document):
            self.last_document = item
        is_progress = isinstance(item, WaitProgress) or (isinstance(item, Note) and item.is_progress)
        if not is_progress:
            super().show(item)


def refuse_other_cluster(words: Sequence[str], directory: Path | None) -> Answer | None:
    """Return an error if the command line selects a cluster other than the console's, which is in `directory`."""
    try:
        parsed = parse(words)
    except UsageProblem:
        return None  # running the command reports the usage error
    if parsed.help is not None:
        return None
    if parsed.project or parsed.docker or not _selects_no_other_cluster(parsed, directory):
        return Answer(
            2, error=f"`{' '.join(words)}` is not available in the console, which acts on one cluster: {USE_SHELL}"
        )
    return None


def _selects_no_other_cluster(parsed: Parsed, directory: Path | None) -> bool:
    """Whether the options select no cluster at all, or select the one in `directory`."""
    place, _ = with_global_options(parsed, Place(None, working_directory(), os.environ))
    if not place.selector and not place.project.paths:
        return True
    try:
        selected = select(place, ThisMachine(), Scope.OWN_CLUSTER)
    except CommandFailed, NoCluster:
        return False
    return directory is not None and is_same_directory(selected.directory, directory)


async def run_captured(
    cluster: Cluster, words: Sequence[str], *, stays_connected: bool = True, request_log: RequestLog | None = None
) -> Answer:
    """Run a command line on this cluster and capture its output. Failures are returned, never raised.

    `stays_connected` tells the command that the caller keeps its connection afterwards, as the console does.
    """
    if refusal := refuse_other_cluster(words, cluster.directory):
        return refusal

    async def run(command: Command, arguments: Arguments, out: Output) -> None:
        place = Place(selector=None, working_directory=cluster.directory.parent, environment=os.environ)
        context = Context(
            out=out, place=place, machine=ThisMachine(), connected_cluster=cluster, stays_connected=stays_connected
        )
        if request_log is not None:
            context.request_log = request_log
        with command_pipes(command, context.out):
            await run_with_prompt(command, context, arguments)

    return await _capture(words, run, lambda: cluster.clock.move_on_after(COMMAND_TIMEOUT_S))


async def run_captured_on_docker(swarm: DockerSwarm, words: Sequence[str], confirmed: str = "") -> Answer:
    """Run a command line on a Docker swarm and capture its output.

    If the command asks for confirmation, it changes nothing, and the answer has its `question`. To go ahead, call this
    function again with that question as `confirmed`. If the question is a different one by then, it is returned again.
    """
    unanswered: list[str] = []

    def confirm(prompt: str) -> bool:
        question = prompt.rpartition("\n")[0]  # the dialog has its own "Continue?"
        if question != confirmed:
            unanswered.append(question)
        return question == confirmed

    async def run(command: Command, arguments: Arguments, out: Output) -> None:
        place = Place(None, Path(), os.environ, docker=DockerTarget(swarm.name, swarm.write))
        context = Context(
            out=out, place=place, machine=ThisMachine(), connected_swarm=swarm, confirm=confirm, stays_connected=True
        )
        await run_on_docker(command, context, arguments)

    answer = await _capture(words, run, lambda: trio.move_on_after(COMMAND_TIMEOUT_S), swarm)
    return attrs.evolve(answer, question=unanswered[0]) if unanswered else answer


async def _capture(
    words: Sequence[str],
    run: Callable[[Command, Arguments, Output], Awaitable[None]],
    time_limit: Callable[[], AbstractContextManager[trio.CancelScope]],
    swarm: DockerSwarm | None = None,
) -> Answer:
    """Parse a command line, call `run` and collect the output. `swarm` is the console's Docker swarm, if any."""

    def advise(_: str, typed_words: Sequence[str]) -> str:
        return advised_command(swarm.context, typed_words) if swarm else ""

    docker = swarm.name if swarm else ""
    try:
        parsed = parse(words, advise)
    except UsageProblem as error:
        return Answer(2, error=error.worded_for(":"))
    if parsed.help is not None:
        return Answer(0, tuple(parsed.help.splitlines()))
    command = parsed.command
    selects_other_docker = parsed.docker not in ("", docker)
    selects_other_cluster = parsed.project or selects_other_docker or (docker and parsed.cluster)
    # `run` refuses a command that Docker does not support, with a clearer error than the one below.
    is_unsupported_on_docker = docker and command is not None and command.on_docker is None
    if command is None or selects_other_cluster or not (command.in_console or is_unsupported_on_docker):
        return Answer(2, error=f"`{' '.join(words)}` is not available in the console: {USE_SHELL}")
    if _follows_until_interrupted(parsed.arguments):
        return Answer(
            2, error=f"`{' '.join(words)}` would never end: run it in a shell, or see Output (4) and Events (5)"
        )
    out = io.StringIO()
    error_stream = io.StringIO()
    width = max(OUTPUT_WIDTH_MIN, window_size().columns - PAGE_FRAME_WIDTH)
    terminal = WithoutProgress(out, error_stream, parsed.format, parsed.is_quiet, width)
    code = 0
    with time_limit() as limit:
        try:
            terminal.expect(output_fields(command, parsed.arguments, on_docker=swarm is not None))
            await run(command, parsed.arguments, terminal)
        except Exception as group:
            reason = primary_error(group)
            code = reason.exit_code if isinstance(reason, ExpectedError) else 1
            terminal.fail(str(reason) if isinstance(reason, ExpectedError) else internal_error_text(reason))
    if limit.cancelled_caught:
        timeout_text = f"timed out after {COMMAND_TIMEOUT_S:g} s; the operation may still complete"
        return Answer(3, tuple(out.getvalue().splitlines()), timeout_text)
    stderr = error_stream.getvalue().strip()
    lines = tuple(out.getvalue().splitlines())
    return Answer(code, lines, stderr.replace("swarmtui: ", ""), key_version=_key_version(parsed, terminal))


def _key_version(parsed: Parsed, terminal: WithoutProgress) -> int:
    """Return the version of the key that `kv get` has printed, unless the user chose the format, or else 0."""
    document = terminal.last_document
    if parsed.name != ("kv", "get") or parsed.format.style is not Style.TABLE or document is None:
        return 0
    return int(document.value["version"])


def _follows_until_interrupted(arguments: Arguments) -> bool:
    """Whether these arguments make `logs` or `events` run until interrupted, so that its output would never show."""
    if "no_follow" in arguments.values:  # a command with this option follows by default
        return not arguments.get_flag("no_follow") and arguments.by_name("until") is None
    return bool(arguments.if_declared("follow"))


def console_command_names() -> tuple[str, ...]:
    return tuple(command.words for command in REGISTRY.values() if command.in_console)


def docker_console_command_names() -> tuple[str, ...]:
    return tuple(command.words for command in REGISTRY.values() if command.in_console and command.on_docker)
