"""Shuts down a running cluster and waits for its host to exit."""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed, exit_code_of
from swarmtui.commands.framework.output import Line, Note

GONE_LIMIT_S = 90.0  # the host itself bounds a shutdown by the longest grace


async def shut_down(context: Context, directory: Path, name: str) -> None:
    """The order `down` of a cluster that runs; returns when its host has ended. One that does not answer is told otherwise."""
    from swarmtui.commands.machine.held_volumes import hold_anonymous_volumes

    for warning in await hold_anonymous_volumes(directory):
        context.out.show(Note(warning))
    try:
        async with context.machine.connect(directory) as cluster:
            await cluster.host.shut_down()
    except Exception as error:
        if exit_code_of(error) in (None, CommandFailed.exit_code):
            raise  # it was refused, or nobody expected it
        context.machine.force_shutdown(directory)
    if not await context.machine.wait_gone(directory, GONE_LIMIT_S):
        raise CommandFailed(f"{name} did not stop within {GONE_LIMIT_S:g} s; see {directory / 'host.log'}")
    context.out.show(Line(f"{name} is down"))
