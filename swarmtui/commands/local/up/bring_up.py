"""Runs `up`: gathers the facts, asks `plan` for the steps, and carries them out."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from importlib import import_module
from pathlib import Path

import attrs
import trio
from msgspec.structs import replace

from swarmtui import tentative
from swarmtui.commands.cluster.resources.files_in_project import describe_files_in_project
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.follow_ups import OpenConsole
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.framework.up_behind_console import EditListener, RestOfUp
from swarmtui.commands.local.ports.moved.option import choosing_ports
from swarmtui.commands.local.up.create import Deployment, prepare_cluster, provide_project_images
from swarmtui.commands.local.up.facts import DataSurvey, read_up_facts
from swarmtui.commands.local.up.file_options import with_up_options
from swarmtui.commands.local.up.plan import DirectoryState, UpPlan, plan_up
from swarmtui.commands.workspace.loading.file_choice import load_with_chosen_files
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.commands.workspace.loading.shell import describe_overridden_variables, save_first_shell
from swarmtui.commands.workspace.selection.files import NO_PROJECT
from swarmtui.commands.workspace.selection.project import explicit_selector
from swarmtui.engine.one_writer import warning_texts
from swarmtui.wire import codec
from swarmtui.wire.node_calls import NodeReport, Propose, Proposed, Records
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.images.early_pulls import pull_before_nodes
lazy from swarmtui.commands.local.up.apply import apply_and_wait
lazy from swarmtui.commands.local.up.foreground import stay_in_foreground, stop_project
lazy from swarmtui.commands.local.up.result import show_addresses
lazy from swarmtui.commands.local.up.set_aside_containers import describe_set_aside_containers
lazy from swarmtui.commands.local.up.upgrade import upgrade_if_older
lazy from swarmtui.commands.local.watch.actions import watch_project
lazy from swarmtui.commands.machine.shutdown import down_line

STILL_RUNNING = "the cluster is still running; check it with: swarmtui status"  # shown after Ctrl-C
MAY_START = "the cluster may be starting; check it with: swarmtui status"


async def bring_up(context: Context, options: UpOptions) -> OpenConsole | None:
    """Run `up`. In a terminal, return the console to open; the remaining steps then run in the background."""
    project = load_with_chosen_files(context.place, context.machine, options)
    if options.wait and project.is_packaged and not explicit_selector(context.place):
        advice = "run it in the project's directory, or start the demo with: swarmtui up -d"
        raise CommandFailed(f"{NO_PROJECT}, so --wait has nothing to judge", advice=advice)
    if not (project.cluster_exists and context.machine.is_running(project.directory)):
        tentative.require_own_process()
    deployment, plan = await prepare(context, options, project)
    if options.in_foreground:
        await _up_in_foreground(context, deployment, plan)
    elif context.place.can_show_console and not (options.detach or options.wait):
        return await _up_with_console(context, deployment, plan)
    else:
        await up_detached(context, deployment, plan)
    return None


async def prepare(context: Context, options: UpOptions, project: LoadedProject) -> tuple[Deployment, UpPlan]:
    """Decide what to do, and carry out the steps before the host starts. Raises CommandFailed for a refusal."""
    project = with_up_options(context.machine, project, options)
    async with choosing_ports(context, options, project, starts_cluster=True) as project:
        return await _decide_and_prepare(context, options, project)


async def _decide_and_prepare(
    context: Context, options: UpOptions, project: LoadedProject
) -> tuple[Deployment, UpPlan]:
    survey, plan = await _decide(context, options, project)
    if project.introduction:
        context.out.show(Line(project.introduction))
    file_notes = project.file.notes if project.file is not None else ()
    for note in (*file_notes, *survey.notes):
        context.out.show(Note(note))
    # `run` says that of its own service.
    if not options.for_run and (
        note := describe_overridden_variables(context.place, project, project.services.values())
    ):
        context.out.show(Note(note))
    with ExitStack() as locks:
        if plan.provides_images:  # a build can take minutes, after which the facts may be outdated
            project = await provide_project_images(context, options, project, locks)
            survey, plan = await _decide(context, options, project)
        await _pull_before_nodes(context, options, project)
        deployment = await prepare_cluster(context, options, survey.project, survey.facts.state, plan.prepare)
        shared_data = tuple(warning_texts(survey.facts.uses))
        return replace(deployment, shared_data=shared_data, image_locks=locks.pop_all()), plan


async def _pull_before_nodes(context: Context, options: UpOptions, project: LoadedProject) -> None:
    if project.file is None or not project.has_containers or options.pull:  # --pull has dealt with every image
        return
    await pull_before_nodes(context, project.file, project.directory, quiet=options.quiet_pull)


async def _decide(context: Context, options: UpOptions, project: LoadedProject) -> tuple[DataSurvey, UpPlan]:
    facts, survey = await read_up_facts(context, options, project)
    plan = plan_up(facts, options)
    if isinstance(plan, CommandRefusal):
        raise plan.error
    if facts.data.state is not DirectoryState.RUNNING or plan.may_upgrade:
        tentative.require_own_process()
    return survey, plan


async def _up_in_foreground(context: Context, deployment: Deployment, plan: UpPlan) -> None:
    async def apply(context: Context, on_applied: Callable[[], None]) -> int:
        return await _apply_project(context, deployment, plan, on_applied)

    await stay_in_foreground(
        context, deployment, partial(_start_or_upgrade_host, deployment=deployment, plan=plan), apply
    )


async def _up_with_console(context: Context, deployment: Deployment, plan: UpPlan) -> OpenConsole:
    directory = deployment.project.directory
    if deployment.was_running:  # upgrade before the console opens, because the prompt needs the terminal
        await _start_or_upgrade_host(context, deployment, plan)

    async def start_and_apply(context: Context, health_timeout_s: float, on_applied: Callable[[], None]) -> None:
        if not deployment.was_running:
            await _start_or_upgrade_host(context, deployment, plan)
        async with context.machine.connect(directory) as cluster:
            await apply_and_wait(
                attrs.evolve(context, connected_cluster=cluster), deployment, plan, health_timeout_s, on_applied
            )

    async def stop(context: Context) -> None:
        await stop_project(context, context.out, deployment)
        context.out.show(down_line(deployment.manifest.name))

    async def watch(context: Context, on_edit: EditListener) -> None:
        async with context.machine.connect(directory) as cluster:
            await watch_project(attrs.evolve(context, connected_cluster=cluster), deployment.options, on_edit)

    options = deployment.options
    rest_of_up = RestOfUp(context, options.selection_arguments, start_and_apply, stop, watch if options.watch else None)
    return OpenConsole(directory, rest_of_up=rest_of_up)


async def up_detached(context: Context, deployment: Deployment, plan: UpPlan) -> None:
    await _start_or_upgrade_host(context, deployment, plan)
    async with context.machine.connect(deployment.project.directory) as cluster:
        connected = attrs.evolve(context, connected_cluster=cluster)
        failures = await _apply_project(connected, deployment, plan, lambda: None)
        if deployment.options.watch:
            await watch_project(connected, deployment.options)
    if failures:
        raise SomeFailed(1)


async def _apply_project(context: Context, deployment: Deployment, plan: UpPlan, on_applied: Callable[[], None]) -> int:
    """Apply the project, wait until it is healthy, and return the number of failures."""
    failures = await apply_and_wait(context, deployment, plan, on_applied=on_applied)
    for warning in describe_files_in_project(deployment.project.directory):
        context.out.show(Note(warning))
    if deployment.project.has_containers:
        for note in await describe_set_aside_containers(context.place, deployment.manifest.id):
            context.out.show(Note(note))
    if not failures and not deployment.manifest.is_temporary:
        await show_addresses(context, deployment.project)
    return failures


async def _start_or_upgrade_host(context: Context, deployment: Deployment, plan: UpPlan) -> None:
    directory = deployment.project.directory
    timeout_s = deployment.options.timeout_s
    was_running = deployment.was_running
    context.interrupted = STILL_RUNNING if was_running else MAY_START
    if was_running:  # there is no wait in which to preload
        await context.machine.ensure_host(directory, timeout_s)
    else:
        save_first_shell(context.place, context.machine, deployment.project)
        await start_host(context.machine, directory, timeout_s)
    tentative.commit()
    context.interrupted = STILL_RUNNING
    if plan.may_upgrade:
        await upgrade_if_older(context, directory, deployment.manifest.name, timeout_s)
    if why_not := context.machine.register(directory):
        context.out.show(Note(why_not))


async def start_host(machine: Machine, directory: Path, timeout_s: float) -> None:
    """Start the host unless it is running, and wait until it listens."""
    await gather(partial(machine.ensure_host, directory, timeout_s), _preload_next_step)


async def _preload_next_step() -> None:
    """Import the modules of the next step and build its codecs, while the host process is still importing."""
    await trio.lowlevel.checkpoint()  # let the task that starts the host run first
    for name in ("swarmtui.commands.local.up.apply", "swarmtui.client.cluster"):
        import_module(name)
    codec.prepare(NodeReport, Records, Propose, Proposed)
