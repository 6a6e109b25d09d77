"""Shuts down a running cluster and waits for its host process to exit."""

from collections.abc import Sequence
from contextlib import aclosing
from pathlib import Path

import attrs
import trio

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note, Output, cluster_line
from swarmtui.commands.machine.down_progress import DownProgress
from swarmtui.commands.machine.forced_kills import warning_of_kills
from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.markers.exited import clear_exited_marker
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.leftovers import node_engines
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.version import OLDER, compare_versions
lazy from swarmtui.commands.machine.last_run import read_run, save_run
lazy from swarmtui.engine.adopted_volumes import adopt_volumes
lazy from swarmtui.engine.api import CONNECT_LIMIT_S, Engine, EngineAway, EngineRefused

FIRST_TO_KEEP_VOLUMES = "0.6.0"


async def shut_down(
    context: Context,
    directory: Path,
    name: str,
    *,
    out: Output | None = None,
    with_progress: bool = False,
    timeout_s: float | None = None,
) -> None:
    """Run `stop_cluster`, and report that the cluster is down."""
    out = context.out if out is None else out
    await stop_cluster(context, directory, name, out, with_progress=with_progress, timeout_s=timeout_s)
    out.show(down_line(name))


def down_line(name: str, **fields: object) -> Line:
    return cluster_line(f"{name} is down", name, "down", **fields)


async def stop_cluster(
    context: Context,
    directory: Path,
    name: str,
    out: Output,
    *,
    with_progress: bool,
    keep_run: bool = False,
    timeout_s: float | None = None,
) -> None:
    """Shut the cluster down and wait until it has exited. `keep_run` keeps containers and data for `logs` and `ps`.

    Pass the command's own context, because it gets the message for a Ctrl-C. `out` replaces its output.
    `timeout_s` is the time after which the caller kills tasks.
    """
    stopping = attrs.evolve(context, out=out)
    progress = DownProgress(stopping.out, directory, name)
    earlier_note = context.interrupted
    with warning_of_kills(out, directory, timeout_s):
        try:
            if keep_run:
                save_run(stopping.out, directory, await read_run(stopping, directory))
            else:
                clear_exited_marker(directory)
            async with open_unwrapping_nursery() as nursery:
                if with_progress:
                    nursery.start_soon(progress.refresh_loop)
                await _stop_host(stopping, directory, name, progress)
                nursery.cancel_scope.cancel()
        finally:
            context.interrupted = _describe_unfinished_stop(name, progress.running_services())
        context.interrupted = earlier_note
        if with_progress:
            progress.finish()


def _describe_unfinished_stop(name: str, services: Sequence[str]) -> str:
    running = f" (still running: {', '.join(services)})" if services else ""
    return f"{name} has not stopped yet{running}; to stop it at once, run: swarmtui down --timeout 0"


async def _stop_host(context: Context, directory: Path, name: str, progress: DownProgress) -> None:
    """Ask the host to shut down, or send it a signal if it does not respond, and wait until it exits."""
    for warning in await preserve_anonymous_volumes(directory):
        context.out.show(Note(warning))
    try:
        async with context.machine.connect(directory) as cluster, open_unwrapping_nursery() as nursery:
            nursery.start_soon(progress.find_services, cluster)
            await cluster.host.shut_down()
            nursery.cancel_scope.cancel()
    except ExpectedError as error:
        if error.is_refusal:
            raise  # the host responded, but refused
        context.machine.force_shutdown(directory)
    if not await context.machine.wait_for_host_exit(directory):
        raise CommandFailed(f"{name} is still running after its tasks' grace periods; see {directory / 'host.log'}")


async def preserve_anonymous_volumes(directory: Path) -> list[str]:
    """Keep a swarmtui 0.5.0 cluster from deleting its anonymous volumes on shutdown (see `engine.adopted_volumes`).

    Errors are returned instead of raised, so that a cluster stops even on a full disk.
    """
    host = running_host(directory)
    if host is not None and compare_versions(host.version, FIRST_TO_KEEP_VOLUMES) != OLDER:
        return []
    errors = [await _protect_volumes(address, directory) for address in node_engines(directory)]
    return [error for error in errors if error]


async def _protect_volumes(address: str, directory: Path) -> str:
    """Adopt the cluster's anonymous volumes in one engine. Return an error message, or "" if there is none to show."""
    try:
        async with aclosing(Engine(address)) as engine:
            with trio.fail_after(CONNECT_LIMIT_S):
                await engine.ping()
            await adopt_volumes(engine, directory, {CLUSTER: read_manifest(directory).id}, hold=True)
    except EngineAway, trio.TooSlowError:
        pass  # the nodes cannot reach the engine either, and the next start adopts the volumes
    except (EngineRefused, OSError, UnreadableCluster) as error:
        return f"cannot keep anonymous volumes of containers that swarmtui 0.5.0 started: {error}"
    return ""
