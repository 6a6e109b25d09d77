"""Runs `ps`, `logs`, `cp`, `stop`, `kill` and `rm` while the project's cluster is not running.

`up --foreground` and `run` stop the cluster when they exit, but some commands must still work afterwards, as they do
with Compose. After `up`, the stopped containers and their output remain until `down`. After `run`, only the output
remains.
"""

from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path

import attrs

from swarmtui.commands.cluster.logs.sources import resolve_sources
from swarmtui.commands.cluster.logs.task_output import show_stored_logs
from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import fetch, fetch_view
from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Item, Line, Note, Output
from swarmtui.commands.machine.last_run import LastRun
from swarmtui.commands.verbs.cp import copy_files
from swarmtui.commands.verbs.ps import run_ps
from swarmtui.datadir.host_info import is_locked
from swarmtui.engine.leftovers import node_engines
lazy from swarmtui.commands.machine.stopped_containers import remove_stopped_containers
lazy from swarmtui.commands.verbs.rm import choose_services
lazy from swarmtui.commands.workspace.loading.project import read_project

_TEARDOWN = ("stop", "kill", "rm")


async def run_without_cluster(context: Context, command: Command, arguments: Arguments, directory: Path) -> bool:
    """Run a command on a stopped cluster. Return False, having done nothing, if it needs a running one."""
    if command.words not in _HANDLERS or _is_fault(command, arguments) or is_locked(directory):
        return False
    run = LastRun.load(directory)
    if run is not None and await _can_answer(context, command, arguments, run):
        await _HANDLERS[command.words](attrs.evolve(context, swarm_reader=run), arguments, run)
        return True
    manifest = context.machine.manifest(directory)
    may_have_containers = bool(node_engines(directory))  # a crash can leave containers behind
    if not manifest.compose_project or may_have_containers:
        return False
    in_project = attrs.evolve(context, place=attrs.evolve(context.place, selector=str(directory)))
    return accept_teardown(in_project, command, arguments, f"{manifest.name} is not running")


async def _can_answer(context: Context, command: Command, arguments: Arguments, run: LastRun) -> bool:
    """Whether what was saved when the cluster stopped is enough to answer the command.

    `swarmtui run` saves only the logs of the services that it started, so it is enough only for `logs` of those.
    """
    if not run.only_logs:
        return True
    if command.words != "logs":
        return False
    view = await fetch_view(attrs.evolve(context, swarm_reader=run), "node", "service", "task")
    try:
        resolve_sources(arguments.get_texts("targets"), view, arguments, since=0.0)
    except CommandFailed:
        return False
    return True


def accept_teardown(context: Context, command: Command, arguments: Arguments, reason: str) -> bool:
    """Let `stop`, `kill` and `rm` succeed in a project that is down, as in Compose, and show `reason` as a note.

    Return False, having done nothing, for any other command, or if it names a service that the project does not have.
    """
    if command.words not in _TEARDOWN or _is_fault(command, arguments):
        return False
    parameter_name = "names" if command.words == "rm" else "targets"
    if names := arguments.get_texts(parameter_name):
        file, _ = read_project(context.place, context.machine, UpOptions())
        if not {*file.services, *file.inactive_services}.issuperset(names):
            return False
    context.out.show(Note(reason))
    return True


def _is_fault(command: Command, arguments: Arguments) -> bool:
    """Whether this is `kill TARGET`, which simulates a crash and so needs something that runs."""
    return command.words == "kill" and bool(arguments.get_texts("targets"))


@attrs.frozen
class _WithoutNotes:
    """An output that drops notes, because the advice of `ps` applies only to a running cluster."""

    _out: Output

    def show(self, item: Item) -> None:
        if not isinstance(item, Note):
            self._out.show(item)


async def _run_ps(context: Context, arguments: Arguments, run: LastRun) -> None:
    await run_ps(attrs.evolve(context, out=_WithoutNotes(context.out)), arguments)
    if not arguments.get_flag("quiet"):
        context.out.show(Note(f"{(await run.status()).name} is not running"))


async def _run_logs(context: Context, arguments: Arguments, run: LastRun) -> None:
    await show_stored_logs(context, arguments, run.output, run.started_at)


async def _run_cp(context: Context, arguments: Arguments, run: LastRun) -> None:
    await copy_files(context, arguments, run.directory)


async def _run_stop(context: Context, arguments: Arguments, run: LastRun) -> None:
    """Check that the named services exist, and report that there is nothing to stop."""
    services = (await fetch(context, "service")).services
    for word in arguments.get_texts("targets"):
        find_service(word, services)
    context.out.show(Note(f"{(await run.status()).name} is not running"))


async def _run_rm(context: Context, arguments: Arguments, run: LastRun) -> None:
    tables = await fetch(context, "service", "task")
    named_services = [find_service(word, tables.services) for word in arguments.get_texts("names")]
    tasks = tables.tasks_by_service()
    manifest = context.machine.manifest(run.directory)
    stopped_services = [service for service in named_services or tables.services if tasks[service.id]]
    chosen_services = choose_services(context, arguments, run.directory, manifest, stopped_services)
    services = {service.name: service.id for service in chosen_services}
    if not services:
        return
    await remove_stopped_containers(run.directory, manifest.id, services)
    run.remove_tasks(set(services.values()))
    for name in services:
        context.out.show(Line(f"removed {name}"))


_HANDLERS: Mapping[str, Callable[[Context, Arguments, LastRun], Awaitable[None]]] = {
    "ps": _run_ps,
    "logs": _run_logs,
    "cp": _run_cp,
    "stop": _run_stop,
    "kill": _run_stop,
    "rm": _run_rm,
}
