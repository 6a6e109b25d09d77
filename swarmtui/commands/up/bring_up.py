"""Runs the steps of `up` in the foreground, behind the console, or detached.

    read the project (`prepare`) -> create the cluster (`create`) -> start the host -> apply and wait (`apply`)

Every step can be repeated or run by two commands at once: creation is atomic, the host holds a lock, and a service
that the other command has created is reused.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from importlib import import_module

import attrs
import trio

from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.follow_ups import OpenConsole
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.framework.up_behind_console import RestOfUp
from swarmtui.commands.machine.machine import permission_advice
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.up.create import Deployment, create_deployment
from swarmtui.commands.up.prepare import prepare_project
from swarmtui.version import __version__, rank

STILL_RUNNING = "the cluster is still running; check it with: swarmtui status"  # shown after Ctrl-C
MAY_START = "the cluster may be starting; check it with: swarmtui status"


async def bring_up(context: Context, options: UpOptions) -> OpenConsole | None:
    """Run `up`. In a terminal, return the console to open; the remaining steps then run in the background."""
    plan = await prepare_project(context, options)
    deployment = create_deployment(context, options, plan)
    if any(service.task_template.is_container for service in plan.services.values()):
        from swarmtui.commands.up.taken_names import report_taken_names  # loads an HTTP client

        await report_taken_names(context, deployment)
    if options.in_foreground:
        await _up_in_foreground(context, deployment)
    elif context.place.can_show_console and not (options.detach or options.wait or options.watch):
        return await _up_with_console(context, deployment)
    else:
        await up_detached(context, deployment)
    return None


async def _up_in_foreground(context: Context, deployment: Deployment) -> None:
    from swarmtui.commands.up.foreground import stay_in_foreground

    async def apply(context: Context, on_applied: Callable[[], None]) -> int:
        return await _apply_project(context, deployment, on_applied)

    await stay_in_foreground(context, deployment, partial(_start_or_upgrade_host, deployment=deployment), apply)


async def _up_with_console(context: Context, deployment: Deployment) -> OpenConsole:
    directory = deployment.plan.directory
    if deployment.was_running:  # upgrade before the console opens, because the prompt needs the terminal
        await _start_or_upgrade_host(context, deployment)

    async def start_and_apply(context: Context, health_timeout_s: float, on_applied: Callable[[], None]) -> None:
        if not deployment.was_running:
            await _start_or_upgrade_host(context, deployment)
        from swarmtui.commands.up.apply import apply_and_wait

        async with context.machine.connect(directory) as cluster:
            await apply_and_wait(attrs.evolve(context, found=cluster), deployment, health_timeout_s, on_applied)

    return OpenConsole(directory, rest_of_up=RestOfUp(context, deployment.options.selection_arguments, start_and_apply))


async def up_detached(context: Context, deployment: Deployment) -> None:
    await _start_or_upgrade_host(context, deployment)
    async with context.machine.connect(deployment.plan.directory) as cluster:
        connected = attrs.evolve(context, found=cluster)
        failures = await _apply_project(connected, deployment, lambda: None)
        if deployment.options.watch:
            from swarmtui.commands.watch.actions import watch_project

            await watch_project(connected, deployment.options)
    if failures:
        raise SomeFailed(1)


async def _apply_project(context: Context, deployment: Deployment, on_applied: Callable[[], None]) -> int:
    """Apply the project, wait until it is healthy, and return the number of failures."""
    from swarmtui.commands.query.port_notes import show_assigned_ports
    from swarmtui.commands.up.apply import apply_and_wait  # slow to import, so it is preloaded during startup

    failures = await apply_and_wait(context, deployment, on_applied=on_applied)
    if not failures:
        await show_assigned_ports(context)
    return failures


async def _start_or_upgrade_host(context: Context, deployment: Deployment) -> None:
    plan, timeout_s = deployment.plan, deployment.options.timeout_s
    was_running = context.machine.is_running(plan.directory)
    if not os.access(plan.directory, os.W_OK):
        problem = f"{plan.directory} is not writable: {permission_advice(plan.directory)}"
        if not was_running:
            raise CommandFailed(problem)
        context.out.show(Note(f"{problem}; otherwise its managers will eventually fail"))
    context.interrupted = STILL_RUNNING if was_running else MAY_START
    await gather(partial(context.machine.ensure_host, plan.directory, timeout_s), _preload_apply_modules)
    context.interrupted = STILL_RUNNING
    if was_running:
        await _upgrade_if_older(context, plan, deployment.manifest.name, timeout_s)
    if why_not := context.machine.register(plan.directory):
        context.out.show(Note(why_not))


async def _preload_apply_modules() -> None:
    """Import the modules of the next step while the host process and the nodes are starting."""
    await trio.lowlevel.checkpoint()  # let the task that starts the host run first
    for name in ("swarmtui.commands.up.apply", "swarmtui.client.cluster"):
        import_module(name)


async def _upgrade_if_older(context: Context, plan: UpPlan, name: str, timeout_s: float) -> None:
    """Restart a cluster that runs an older version, unless the user declines. Raises CommandFailed if it is newer.

    One cluster must never run two versions, because they might apply the log differently.
    """
    async with context.machine.connect(plan.directory) as cluster:
        running = (await cluster.host.report()).version
    if rank(running) == rank(__version__):
        return
    runs = f"{name} runs swarmtui {running}" if running else f"{name} runs an older swarmtui"
    if rank(running) > rank(__version__):
        raise CommandFailed(f"{runs}, and this is {__version__}: use the newer one; nothing was changed")
    if context.confirm is not None and not context.confirm(
        f"{runs}, and this is {__version__}. Restart it with its data? Its tasks stop for about 3 s."
    ):
        context.out.show(Note(f"{runs} and was not upgraded"))
        return
    context.out.show(Line(f"{runs}, and this is {__version__}: restarting it with its data"))
    await shut_down(context, plan.directory, name)
    await context.machine.ensure_host(plan.directory, timeout_s)
