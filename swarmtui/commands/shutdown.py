"""A cluster that runs is told to end, with all of its nodes."""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.command import Context
from swarmtui.commands.errors import CommandFailed, exit_code_of
from swarmtui.commands.output import Line, Note

GONE_LIMIT_S = 90.0  # the host itself bounds a shutdown by the longest grace


async def shut_down(context: Context, directory: Path, name: str) -> None:
    """The order `down` of a cluster that runs; returns when its host has ended. One that does not answer is told otherwise."""
    await _hold_volumes(context, directory)
    try:
        async with context.machine.connect(directory) as cluster:
            await cluster.host.shut_down()
    except Exception as error:
        if exit_code_of(error) in (None, CommandFailed.exit_code):
            raise  # it was refused, or nobody expected it
        context.machine.force_shutdown(directory)
    if not await context.machine.wait_gone(directory, GONE_LIMIT_S):
        raise CommandFailed(f"{name} did not end within {GONE_LIMIT_S:g} s; see {directory / 'host.log'}")
    context.out.show(Line(f"{name} is down"))


async def _hold_volumes(context: Context, directory: Path) -> None:
    """A failure is only reported: a cluster must be stoppable on a full disk too."""
    from swarmtui.agent.left_containers import node_engines

    if not node_engines(directory):
        return
    from swarmtui.host.attached import NotReached
    from swarmtui.host.containers import hold_anonymous_volumes  # loads an HTTP client

    try:
        await hold_anonymous_volumes(directory, context.machine.manifest(directory).id)
    except (NotReached, OSError) as error:
        context.out.show(Note(f"cannot keep anonymous volumes of containers that swarmtui 0.5.0 started: {error}"))
