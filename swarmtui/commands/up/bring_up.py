"""`up`: from a file to a healthy cluster, whatever is there already.

    find the file and where its data lies  ->  create it, or find it created  ->  see that the host runs  ->  connect
    ->  apply the file's changed services  ->  wait until healthy, or say what is missing

The console opens as soon as the cluster is created or found, and the other steps are taken behind it.

Every step is safe to take twice and by two at once: creation happens or does not, the host holds a lock, a service that
somebody else created meanwhile is found.
"""

from __future__ import annotations

import math
import os
import shlex
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path

import attrs
import trio

from swarmtui.commands.deploy.apply_secrets import withhold_variables
from swarmtui.commands.deploy.plan import UpPlan, plan_up
from swarmtui.commands.deploy.timing import with_timing
from swarmtui.commands.deploy.volume_check import check_declared_volumes
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.concurrently import together
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed, WrongUsage
from swarmtui.commands.framework.follow_ups import OpenConsole
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.framework.up_behind_console import RestOfUp
from swarmtui.commands.machine.machine import permit
from swarmtui.commands.up.host_names import hosts_line
from swarmtui.commands.up.python_notes import inactive_venv_note
from swarmtui.commands.up.shell_change import bring_shell
from swarmtui.commands.up.versions import take_over
from swarmtui.datadir.host_info import is_same
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.left_out import leave_out
from swarmtui.objects.dependencies import names_of
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import nearest

GOES_ON = "the cluster goes on, look with: swarmtui status"  # after Ctrl-C
MAY_START = "the cluster may be starting, look with: swarmtui status"


async def bring_up(context: Context, arguments: Arguments, *, for_run: bool = False) -> None:
    """`for_run`: see `run_dependencies`."""
    until = str(arguments.get("exit_code_from") or "")
    in_foreground = bool(until) or arguments.flag("foreground")
    if arguments.flag("detach") and in_foreground:
        raise WrongUsage(f"--detach returns and {'--exit-code-from' if until else '--foreground'} stays; choose one")
    if arguments.flag("watch") and in_foreground:
        raise WrongUsage("--watch goes without --foreground; see the output with: swarmtui logs -f")
    plan = plan_up(context, arguments)
    existing = context.machine.manifest(plan.directory) if plan.is_there else None
    plan = attrs.evolve(plan, file=with_timing(plan.file, arguments.text("timing"), existing))
    is_new = not (plan.is_there and context.machine.is_running(plan.directory))
    if is_new and plan.file is not None:
        await _refuse_ports_of_others(context, plan.file.services, plan.directory)
    if plan.file is not None:
        await check_declared_volumes(context, plan.file.services.values(), plan.base, None if plan.copied else existing)
    if plan.introduction:
        context.out.show(Line(plan.introduction))
    for note in plan.file.notes if plan.file is not None else ():
        context.out.show(Note(note))
    if plan.file is not None and plan.file.builds:
        from swarmtui.commands.images.build import with_images  # for projects that build any

        file = await with_images(context, plan.file, plan.env_file.parent, arguments.flag("build"))
        plan = attrs.evolve(plan, file=file)
    if plan.file is not None and is_new and (line := hosts_line(plan.file.services)):
        context.out.show(Note(line))
    services = plan.file_to_apply.services if plan.file_to_apply is not None else {}
    if note := inactive_venv_note(plan.base, services, context.place.environment):
        context.out.show(Note(note))
    reset = _to_reset(services, arguments.texts("reset"))
    if plan.file is not None and until in plan.file.others:
        raise WrongUsage(f"--exit-code-from: {until} is not among the services to start; name it too")
    if until and until not in services:
        raise WrongUsage(f"--exit-code-from: the project has no service {until!r}; {nearest(until, services)}")
    manifest = _manifest(context, plan)
    by_name = bool(arguments.texts("names"))
    leave_out(plan.directory, plan.file.others if plan.file is not None and (by_name or is_new) else ())
    _note_purpose(plan.directory, for_run, is_new)
    limit_s = float(arguments.get("wait_timeout"))
    programs = bring_shell(context, plan)

    async def apply(
        context: Context, patience_s: float = math.inf, on_applied: Callable[[], None] = lambda: None
    ) -> int:
        from swarmtui.commands.up.apply import apply_and_wait

        starts = by_name and not for_run
        return await apply_and_wait(context, plan, manifest, limit_s, starts, reset, programs, patience_s, on_applied)

    if in_foreground:
        from swarmtui.commands.up.foreground import stay

        start = partial(_start, plan=plan, manifest=manifest)
        await stay(context, plan.directory, manifest.name, start, apply, until)
        return
    if context.place.has_screen and not arguments.flag("detach") and not arguments.flag("watch"):
        if not is_new:  # taking over from another version asks first
            await _start(context, plan, manifest)

        async def steps(context: Context, patience_s: float, on_applied: Callable[[], None]) -> None:
            if is_new:
                await _start(context, plan, manifest)
            async with context.machine.connect(plan.directory) as cluster:
                await apply(attrs.evolve(context, found=cluster), patience_s=patience_s, on_applied=on_applied)

        context.follow_up = OpenConsole(plan.directory, rest_of_up=RestOfUp(context, arguments, steps))
        return
    await _start(context, plan, manifest)
    async with context.machine.connect(plan.directory) as cluster:
        refused = await apply(attrs.evolve(context, found=cluster))
        if arguments.flag("watch"):
            from swarmtui.commands.watch.actions import watch_project  # with what it needs to watch files

            await watch_project(attrs.evolve(context, found=cluster), arguments)
    if refused:
        raise SomeFailed(1)


def _note_purpose(directory: Path, for_run: bool, is_new: bool) -> None:
    with suppress(OSError):  # a directory that is not writable is reported soon
        if not for_run:
            Layout(directory).for_run.unlink()
        elif is_new:
            Layout(directory).for_run.touch()


async def _refuse_ports_of_others(context: Context, services: Mapping[str, ServiceSpec], directory: Path) -> None:
    """With the port of its database taken by a first checkout, a second one would migrate the database of the first."""
    needed_by = {other: name for name, others in names_of(services.values()).items() for other in others}
    for name in sorted(needed_by.keys() & services.keys()):
        for port in (one.published_port for one in services[name].endpoint_spec.ports if one.protocol == "tcp"):
            other = context.machine.cluster_at_port(port) if await context.machine.accepts(port) else None
            if other is not None and not is_same(other, directory):
                raise CommandFailed(
                    f"port {port} of {name} is taken by the cluster in {other.parent}, and {needed_by[name]} would connect to "
                    f"that one; publish another port, or stop it with: swarmtui down --cluster {shlex.quote(str(other.parent))}"
                )


def _to_reset(services: Collection[str], names: tuple[str, ...]) -> tuple[str, ...]:
    """The services that are to be as the file says again. Raises CommandFailed if it says nothing of one."""
    for name in names:
        if name not in services:
            raise CommandFailed(f"the file has no service {name!r} to go back to; {nearest(name, services)}")
    return names


async def _start(context: Context, plan: UpPlan, manifest: Manifest) -> None:
    """The host runs, of this version, when this returns. Until then Ctrl-C may leave nothing that goes on."""
    was_running = context.machine.is_running(plan.directory)
    if not os.access(plan.directory, os.W_OK):
        said = f"{plan.directory} is not writable: {permit(plan.directory)}"
        if not was_running:
            raise CommandFailed(said)
        context.out.show(Note(f"{said}; until then its managers can go on for a while only"))
    context.interrupted = GOES_ON if was_running else MAY_START
    await together(partial(context.machine.ensure_host, plan.directory), _import_the_rest)
    context.interrupted = GOES_ON
    if was_running:
        await take_over(context, plan, manifest.name)
    if why_not := context.machine.register(plan.directory):
        context.out.show(Note(why_not))


async def _import_the_rest() -> None:
    """While host and nodes start, which takes about as long."""
    await trio.lowlevel.checkpoint()  # the host is started first
    for name in ("swarmtui.commands.up.apply", "swarmtui.client.cluster"):
        import_module(name)


def _manifest(context: Context, plan: UpPlan) -> Manifest:
    """Creates the cluster unless it exists; two at once make one, and only the one that did says so."""
    if plan.is_there and plan.copied is None:
        return context.machine.manifest(plan.directory)
    file = plan.copied or plan.file
    if file is None:
        raise CommandFailed(f"there is no cluster in {plan.base}")
    try:
        plan.base.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandFailed(
            f"{plan.base} cannot be made: {error.strerror}; for a cluster in this directory: swarmtui up --managers 3"
        ) from None
    held = plan.file_to_apply.services if plan.file_to_apply is not None else ()
    backup = plan.backup.with_held(held) if plan.backup is not None else None
    made = context.machine.create(file, plan.base, plan.paths, backup)
    context.interrupted = "the cluster is created and does not run; start it with: swarmtui up"
    if made is not None:
        context.out.show(Line(f"created cluster {_with_nodes(made)}{_origin(plan)}"))
        withhold_variables(plan.directory, (plan.file or file).sources)  # restored services start at once
        _say_lost_secrets(context, plan)
        return made
    found = context.machine.manifest(plan.directory)
    context.out.show(Line(f"found cluster {_with_nodes(found)}; another swarmtui up has just created it"))
    return found


def _say_lost_secrets(context: Context, plan: UpPlan) -> None:
    """Those of the project's file are stored anew."""
    again = {one.name for one in plan.file.sources if not one.external} if plan.file is not None else set()
    for name in plan.backup.lost_secrets if plan.backup is not None else ():
        if name not in again:
            what = f"secret {name} has no value, as the backup was saved without --with-secrets"
            context.out.show(Note(f"{what}; set it again with: swarmtui secret update {name} FILE"))


def _with_nodes(manifest: Manifest) -> str:
    managers = len(manifest.managers)
    return f"{manifest.name}: {counted(managers, 'manager')}, {counted(len(manifest.nodes) - managers, 'worker')}"


def _origin(plan: UpPlan) -> str:
    """What a restored cluster begins with."""
    if plan.backup is None:
        return ""
    head = plan.backup.head
    doubt = ", which no quorum vouched for" if head.stale else ""
    return f", from the state of {head.manifest.name} at index {head.index}{doubt}"
