"""Runs `down`: gathers the facts, asks `plan` for the steps, and carries them out."""

from contextlib import nullcontext
from pathlib import Path

import attrs

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, cluster_line
from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.local.down.deletion import delete_data, delete_volumes
from swarmtui.commands.local.down.facts import DownSubject, find_subject, read_down_facts
from swarmtui.commands.local.down.plan import (
    DownFacts,
    DownOptions,
    DownStep,
    DownTarget,
    plan_down,
    reused_from_compose,
)
from swarmtui.commands.machine.deleted_cluster import remove_leftovers
from swarmtui.commands.machine.forced_kills import warning_of_kills
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.workspace.selection.project import NoData, ProjectNotStarted, select
from swarmtui.commands.workspace.selection.scopes import Scope
from swarmtui.datadir.cluster_records import describe_cluster, remember_cluster
from swarmtui.datadir.markers.exited import clear_exited_marker
from swarmtui.datadir.markers.home import exists_elsewhere
from swarmtui.datadir.markers.kept_containers import release_containers
from swarmtui.datadir.markers.moved_ports import has_port_table
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.util.exception_groups import open_unwrapping_nursery
lazy from swarmtui.commands.local.down.named_services import bring_down_services
lazy from swarmtui.commands.local.down.option_steps import remove_images, stop_with_options
lazy from swarmtui.commands.local.down.report import confirm_deletion, describe_deleted, describe_kept, kept_data_error
lazy from swarmtui.commands.local.down.shutdown_timeout import kill_overdue_tasks
lazy from swarmtui.commands.local.down.without_cluster import fail_if_compose_has_volumes, remove_project_images


async def bring_down(context: Context, options: DownOptions) -> None:
    try:
        subject = await find_subject(context, options)
    except NoData as error:  # Scripts often start or end with `down`, and expect it to succeed.
        if not (isinstance(error, ProjectNotStarted) or options.volumes):
            raise
        context.out.show(Note(str(error)))
        await _finish_without_cluster(context, options)
        return
    if options.volumes and subject.target is DownTarget.DELETED and exists_elsewhere(subject.record.manifest.id):
        problem = f"{subject.directory} was moved and still exists, perhaps in the trash, so nothing was deleted"
        context.out.show(Note(f"{problem}; to delete its volumes, first put it back or delete it for good"))
        return
    if options.services:
        with warning_of_kills(context.out, subject.directory, options.timeout_s):
            await bring_down_services(context, subject, options)
        return
    volume_lock = try_lock(subject.directory, alone=True) if options.volumes else nullcontext(True)
    with volume_lock as is_free:
        facts = attrs.evolve(await read_down_facts(context, subject, options), is_busy=not is_free)
        plan = plan_down(facts, options)
        if isinstance(plan, CommandRefusal):
            raise plan.error
        if facts.identity is not None:
            for note in facts.identity.notes:
                context.out.show(Note(note))
        for step in plan:
            await _carry_out(context, step, subject, facts, options)
    if subject.target is DownTarget.DELETED:
        await _finish_without_cluster(context, options)
    elif options.rmi and subject.target is not DownTarget.CLUSTER:
        raise CommandFailed("the images stay, because they may be another directory's", advice="see: docker images")


async def _finish_without_cluster(context: Context, options: DownOptions) -> None:
    """Do what concerns only the project's files and the engine."""
    if not (options.rmi or options.volumes) or not select(context.place, context.machine, Scope.FILES).files:
        return
    if options.rmi:
        await remove_project_images(context, options)
    if options.volumes and not options.services:
        await fail_if_compose_has_volumes(context, options)


async def _carry_out(
    context: Context, step: DownStep, subject: DownSubject, facts: DownFacts, options: DownOptions
) -> None:
    """Run one step. The modules that only some options need are imported here, because they are slow to load."""
    match step:
        case DownStep.CONFIRM:
            await confirm_deletion(context, subject, facts, is_confirmed=options.yes)
        case DownStep.STOP_WITH_OPTIONS:
            with warning_of_kills(context.out, subject.directory, options.timeout_s):
                await stop_with_options(context, subject.directory, facts, options)
        case DownStep.STOP:
            await _stop(context, subject.directory, facts.name, options.timeout_s)
        case DownStep.REMOVE_LEFTOVERS:
            await remove_leftovers(context.out, subject.record)
            context.out.show(Note(f"{facts.name} is not running"))
        case DownStep.REMOVE_IMAGES:
            await remove_images(context, subject.directory, options)
        case DownStep.DELETE_DATA:
            await _delete(context, subject, facts)
        case DownStep.DELETE_VOLUMES:
            deleted = await delete_volumes(context.place, subject.directory, subject.record, facts.rules)
            volumes = f"{counted(len(deleted), 'volume')} that only this file uses"
            context.out.show(cluster_line(f"deleted {volumes}; {facts.name} keeps its other data", facts.name, "down"))
        case DownStep.REMEMBER:
            remember_cluster(subject.directory, context.machine.manifest(subject.directory))
            if facts.compose_advice:
                context.out.show(Note(facts.compose_advice))


async def _stop(context: Context, directory: Path, name: str, timeout_s: float | None) -> None:
    machine = context.machine
    release_containers(directory)
    if await machine.wake_host(directory):
        async with open_unwrapping_nursery() as nursery:
            if timeout_s is not None:
                nursery.start_soon(kill_overdue_tasks, context, directory, timeout_s)
            await shut_down(context, directory, name, with_progress=True, timeout_s=timeout_s)
            nursery.cancel_scope.cancel()
    elif clear_exited_marker(directory):  # `up --foreground` or `run` has stopped it, and kept its last run
        await machine.kill_leftovers(directory)
        context.out.show(cluster_line(f"{name} is down", name, "down"))
    elif await machine.kill_leftovers(directory):
        context.out.show(cluster_line(f"{name} is down; its host had already exited", name, "down"))
    else:
        context.out.show(Note(f"{name} is not running"))


async def _delete(context: Context, subject: DownSubject, facts: DownFacts) -> None:
    directory = subject.directory
    record = subject.record
    if subject.target is DownTarget.CLUSTER:
        record = describe_cluster(directory, record.manifest)  # stopping may have recorded more
    had_free_ports = has_port_table(directory) and subject.target in (DownTarget.CLUSTER, DownTarget.COPY)
    kept_volumes = await delete_data(context, subject.target, directory, record, facts.rules)
    reused = reused_from_compose(kept_volumes, facts.rules) if subject.target is DownTarget.CLUSTER else []
    others = {volume: reason for volume, reason in kept_volumes.items() if volume not in reused}
    for text in describe_kept(others, directory, are_found_again=subject.target is not DownTarget.ABANDONED):
        context.out.show(Note(text))
    if had_free_ports:
        context.out.show(Note("the moved ports are forgotten too, so the next up needs --free-ports again"))
    text = describe_deleted(facts.name, directory, subject.original, has_kept=bool(kept_volumes))
    context.out.show(cluster_line(text, facts.name, "deleted"))
    if reused:
        raise kept_data_error(reused, directory)
