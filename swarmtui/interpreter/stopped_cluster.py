"""Runs `ps`, `logs`, `cp`, `stop`, `kill` and `rm` while the project's cluster is not running.

`up --foreground` and `run` stop the cluster when they exit. As with Compose, the stopped containers and their output
remain until `down`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Arguments, Command, Context
from swarmtui.commands.framework.output import Item, Line, Note, Output
from swarmtui.commands.logs.task_output import show_stored_logs
from swarmtui.commands.machine.last_run import LastRun
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.query.targets import find_service
from swarmtui.commands.query.views import fetch
from swarmtui.commands.verbs.cp import copy_files
from swarmtui.commands.verbs.ps import run_ps
from swarmtui.datadir.host_info import is_locked
from swarmtui.engine.leftovers import node_engines
from swarmtui.objects.records import Service
from swarmtui.util.errors import ExpectedError

_TEARDOWN = ("stop", "kill", "rm")


async def run_without_cluster(context: Context, command: Command, arguments: Arguments, directory: Path) -> bool:
    """Run a command on a stopped cluster. Return False, having done nothing, if it needs a running one."""
    if command.words not in _HANDLERS or _is_fault(command, arguments) or is_locked(directory):
        return False
    if (run := LastRun.load(directory)) is not None:
        await _HANDLERS[command.words](attrs.evolve(context, swarm_reader=run), arguments, run)
        return True
    manifest = context.machine.manifest(directory)
    may_have_containers = bool(node_engines(directory))  # a crash can leave containers behind
    if not manifest.compose_project or may_have_containers:
        return False
    return accept_teardown(_in_project(context, directory), command, arguments, f"{manifest.name} is not running")


def accept_teardown(context: Context, command: Command, arguments: Arguments, why: str) -> bool:
    """Let `stop`, `kill` and `rm` succeed in a project that is down, as in Compose. Return False for other commands."""
    if command.words not in _TEARDOWN or _is_fault(command, arguments):
        return False
    names = arguments.get_texts("names" if command.words == "rm" else "targets")
    if names and not _names_in_files(context).issuperset(names):
        return False
    context.out.show(Note(why))
    return True


def _in_project(context: Context, directory: Path) -> Context:
    return attrs.evolve(context, place=attrs.evolve(context.place, selector=str(directory)))


def _names_in_files(context: Context) -> set[str]:
    from swarmtui.commands.deploy.project import read_project  # slow to import

    file, _ = read_project(context, UpOptions())
    return {*file.services, *file.others}


def _find_created(context: Context, words: Sequence[str], services: Sequence[Service], run: LastRun) -> list[Service]:
    """Find the named services. Skip those that are only in the files, such as the one that `run` was given."""
    skipped = set[str]()
    if unknown := set(words) - {service.name for service in services}:
        with suppress(ExpectedError):  # an ID needs no readable files
            skipped = unknown & _names_in_files(_in_project(context, run.directory))
    return [find_service(word, services) for word in words if word not in skipped]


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
    services = (await fetch(context, "service")).services
    _find_created(context, arguments.get_texts("targets"), services, run)
    context.out.show(Note(f"{(await run.status()).name} is not running"))


async def _run_rm(context: Context, arguments: Arguments, run: LastRun) -> None:
    from swarmtui.commands.machine.stopped_containers import remove_stopped_containers  # loads an HTTP client
    from swarmtui.commands.verbs.rm import choose_services

    tables = await fetch(context, "service", "task")
    words = arguments.get_texts("names")
    chosen = _find_created(context, words, tables.services, run) if words else tables.services
    tasks = tables.tasks_by_service()
    stopped = [one for one in chosen if tasks[one.id]]
    manifest = context.machine.manifest(run.directory)
    services = {one.name: one.id for one in choose_services(context, arguments, run.directory, manifest, stopped)}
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
