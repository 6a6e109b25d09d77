"""Runs a command for the console or a lesson and captures its output."""

from __future__ import annotations

import io
import os
import shutil
from collections.abc import Sequence

from swarmtui.client import Cluster
from swarmtui.commands.framework.command import Context, Place
from swarmtui.commands.framework.concurrently import leading_error
from swarmtui.commands.framework.errors import exit_code_of
from swarmtui.commands.framework.output import Item, Progress
from swarmtui.commands.framework.request_log import RequestLog
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.execution import internal_error_text, run_connected
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.interpreter.terminal import Terminal

ORDER_SECONDS = 60.0
OUTPUT_WIDTH_MIN = 74  # columns
PAGE_FRAME_WIDTH = 6  # columns around the page that shows it


class WithoutProgress(Terminal):
    """What a command shows, but for how far it is: that is seen on the screen behind it."""

    def show(self, item: Item) -> None:
        if not isinstance(item, Progress):
            super().show(item)


async def run_order(
    cluster: Cluster, words: Sequence[str], *, stays: bool = True, request_log: RequestLog | None = None
) -> Answer:
    """Run it in trio. Every failure is an answer with the exit code of the command line."""
    try:
        parsed = parse(words)
    except UsageProblem as error:
        return Answer(2, error=str(error).replace("See 'swarmtui ", "See ':"))
    if parsed.help is not None:
        return Answer(0, tuple(parsed.help.splitlines()))
    command = parsed.command
    if command is None or not command.in_console or parsed.project:
        return Answer(
            2, error=f"`{' '.join(words)}` is not available in the console: quit with q and run it in the shell"
        )
    out, error_stream = io.StringIO(), io.StringIO()
    width = max(OUTPUT_WIDTH_MIN, shutil.get_terminal_size().columns - PAGE_FRAME_WIDTH)
    terminal = WithoutProgress(out, error_stream, parsed.format, parsed.arguments.flag("quiet"), width)
    place = Place(selector=None, start=cluster.directory.parent, environment=os.environ)
    context = Context(out=terminal, place=place, machine=ThisMachine(), found=cluster, stays=stays)
    if request_log is not None:
        context.request_log = request_log
    code = 0
    with cluster.clock.move_on_after(ORDER_SECONDS) as limit:
        try:
            await run_connected(command, context, parsed.arguments)
        except Exception as group:
            reason = leading_error(group)
            known = exit_code_of(reason)
            code = 1 if known is None else known
            terminal.fail(str(reason) if known is not None else internal_error_text(reason))
    if limit.cancelled_caught:
        return Answer(
            3,
            tuple(out.getvalue().splitlines()),
            f"timed out after {ORDER_SECONDS:g} s; the operation may still complete",
        )
    said = error_stream.getvalue().strip()
    return Answer(code, tuple(out.getvalue().splitlines()), said.replace("swarmtui: ", ""))


def command_words() -> tuple[str, ...]:
    """The words of every command that the console offers."""
    return tuple(command.words for command in REGISTRY.values() if command.in_console)
