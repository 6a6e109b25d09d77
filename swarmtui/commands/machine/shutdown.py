"""Shuts down a running cluster and waits for its host process to exit."""

from __future__ import annotations

from pathlib import Path

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.progress.stopping import DownProgress
from swarmtui.engine.leftovers import clear_exited_marker
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import open_unwrapping_nursery

EXIT_TIMEOUT_S = 90.0  # the host limits its own shutdown to the longest stop grace period


async def shut_down(
    context: Context, directory: Path, name: str, *, with_progress: bool = False, keep_run: bool = False
) -> None:
    """Shut the cluster down and wait until it has exited. `keep_run` keeps containers and data for `logs` and `ps`."""
    if keep_run:
        from swarmtui.commands.machine.last_run import save_run

        await save_run(context, directory)
    else:
        clear_exited_marker(directory)
    if with_progress:
        progress = DownProgress(context.out, directory, name)
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(progress.refresh_loop)
            await _stop_host(context, directory, name, progress)
            nursery.cancel_scope.cancel()
        progress.finish()
    else:
        await _stop_host(context, directory, name)
    context.out.show(Line(f"{name} is down"))


async def _stop_host(context: Context, directory: Path, name: str, progress: DownProgress | None = None) -> None:
    """Ask the host to shut down, or send it a signal if it does not respond, and wait until it exits."""
    from swarmtui.commands.machine.held_volumes import hold_anonymous_volumes

    for warning in await hold_anonymous_volumes(directory):
        context.out.show(Note(warning))
    try:
        async with context.machine.connect(directory) as cluster, open_unwrapping_nursery() as nursery:
            if progress is not None:
                nursery.start_soon(progress.find_services, cluster)
            await cluster.host.shut_down()
            nursery.cancel_scope.cancel()
    except ExpectedError as error:
        if error.exit_code == CommandFailed.exit_code:
            raise  # the host responded, but refused
        context.machine.force_shutdown(directory)
    if not await context.machine.wait_gone(directory, EXIT_TIMEOUT_S):
        raise CommandFailed(f"{name} did not stop within {EXIT_TIMEOUT_S:g} s; see {directory / 'host.log'}")
