"""Runs `down`: gathers the facts, asks `plan` for the steps, and carries them out."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path

import attrs

from swarmtui.commands.down.deletion import delete_data, delete_volumes
from swarmtui.commands.down.facts import Found, find_target, read_down_facts
from swarmtui.commands.down.plan import DownFacts, DownOptions, DownStep, DownTarget, plan_down
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.framework.refusal import CommandRefusal
from swarmtui.commands.machine.deleted_cluster import remove_leftovers
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.selection.project import ProjectNotStarted
from swarmtui.datadir.cluster_records import describe_cluster, remember_cluster
from swarmtui.datadir.markers.exited import clear_exited_marker
from swarmtui.datadir.markers.home import exists_elsewhere
from swarmtui.datadir.volume_lock import try_lock


async def bring_down(context: Context, options: DownOptions) -> None:
    try:
        found = await find_target(context, options)
    except ProjectNotStarted as error:  # Compose scripts often start with `down` and expect it to succeed
        context.out.show(Note(str(error)))
        found = None
    if options.rmi and (found is None or found.target is not DownTarget.CLUSTER):
        context.out.show(Note("the images stay, because --rmi needs the project's cluster; see: swarmtui images"))
    if found is None:
        return
    if options.volumes and found.target is DownTarget.DELETED and exists_elsewhere(found.record.manifest.id):
        problem = f"{found.directory} was moved and still exists, perhaps in the trash, so nothing was deleted"
        context.out.show(Note(f"{problem}; to delete its volumes, first put it back or delete it for good"))
        return
    if options.services:
        from swarmtui.commands.down.named_services import bring_down_services  # loads the project's parsers

        await bring_down_services(context, found, options)
        return
    with try_lock(found.directory, alone=True) if options.volumes else nullcontext(True) as is_free:
        facts = attrs.evolve(await read_down_facts(context, found, options), is_busy=not is_free)
        plan = plan_down(facts, options)
        if isinstance(plan, CommandRefusal):
            raise plan.error
        for note in facts.identity.notes if facts.identity is not None else ():
            context.out.show(Note(note))
        for step in plan:
            await _carry_out(context, step, found, facts, options)


async def _carry_out(context: Context, step: DownStep, found: Found, facts: DownFacts, options: DownOptions) -> None:
    """Run one step. The modules that only some options need are imported here, because they are slow to load."""
    match step:
        case DownStep.CONFIRM:
            from swarmtui.commands.down.report import confirm_deletion

            await confirm_deletion(context, found, facts, is_confirmed=options.yes)
        case DownStep.STOP_WITH_OPTIONS:
            from swarmtui.commands.down.option_steps import stop_with_options

            await stop_with_options(context, found.directory, facts, options)
        case DownStep.STOP:
            await _stop(context, found.directory, facts.name)
        case DownStep.REMOVE_LEFTOVERS:
            await remove_leftovers(context, found.record)
            context.out.show(Note(f"{facts.name} is not running"))
        case DownStep.REMOVE_IMAGES:
            from swarmtui.commands.down.option_steps import remove_images

            await remove_images(context, found.directory, options)
        case DownStep.DELETE_DATA:
            await _delete(context, found, facts)
        case DownStep.DELETE_VOLUMES:
            deleted = await delete_volumes(context, found.directory, found.record, facts.rules)
            volumes = f"{counted(len(deleted), 'volume')} that only this file uses"
            context.out.show(Line(f"deleted {volumes}; {facts.name} keeps its other data"))
        case DownStep.REMEMBER:
            remember_cluster(found.directory, context.machine.manifest(found.directory))
            if facts.compose_advice:
                context.out.show(Note(facts.compose_advice))


async def _stop(context: Context, directory: Path, name: str) -> None:
    machine = context.machine
    if await machine.wake_host(directory):
        await shut_down(context, directory, name, with_progress=True)
    elif clear_exited_marker(directory):
        await machine.kill_leftovers(directory)
        context.out.show(Line(f"{name} is down"))
    elif await machine.kill_leftovers(directory):
        context.out.show(Line(f"{name} is down; its host had already exited"))
    else:
        context.out.show(Note(f"{name} is not running"))


async def _delete(context: Context, found: Found, facts: DownFacts) -> None:
    from swarmtui.commands.down.report import describe_deleted, describe_kept

    directory, record = found.directory, found.record
    if found.target is DownTarget.CLUSTER:
        record = describe_cluster(directory, record.manifest)  # stopping may have recorded more
    kept = await delete_data(context, found.target, directory, record, facts.rules)
    for text in describe_kept(kept, directory, are_found_again=found.target is not DownTarget.ABANDONED):
        context.out.show(Note(text))
    context.out.show(Line(describe_deleted(facts.name, directory, found.original, has_kept=bool(kept))))
