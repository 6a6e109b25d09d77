"""`down`: stop a cluster and optionally delete its data."""

from __future__ import annotations

from swarmtui.commands.framework.command import (
    YES,
    Arguments,
    Command,
    Context,
    Needs,
    Risk,
    flag,
)
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine.shutdown import shut_down


async def run_down(context: Context, arguments: Arguments) -> None:
    from swarmtui.client.discovery import CopiedCluster

    machine, volumes = context.machine, arguments.flag("volumes")
    try:
        directory = machine.find(context.place.selector, context.place.start, stopped_default=True)
    except CopiedCluster as copy:
        if not volumes:
            raise
        from swarmtui.commands.deploy.volumes import agree_to_delete

        await agree_to_delete(context, arguments, copy.directory)
        machine.remove(copy.directory)
        context.out.show(Line(f"deleted the copy {copy.directory}; the cluster in {copy.original.parent} is unchanged"))
        return
    manifest = machine.manifest(directory)
    name = manifest.name
    if volumes:
        from swarmtui.commands.deploy.volumes import agree_to_delete, container_volumes, delete_container_volumes

        await agree_to_delete(context, arguments, directory, await container_volumes(directory, manifest.id))
    if await machine.wake_host(directory):
        await shut_down(context, directory, name)
    elif await machine.end_leftovers(directory):
        context.out.show(Line(f"{name} is down; its host had already exited"))
    else:
        context.out.show(Note(f"{name} is not running"))
    if volumes:
        await delete_container_volumes(context, directory, manifest)
        machine.remove(directory)
        context.out.show(Line(f"deleted {name}'s data: {directory}"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("down",),
        summary="Stop the cluster and keep its data",
        parameters=(flag("-v --volumes", "Also delete the cluster's data and volumes"), YES),
        run=run_down,
        risk=Risk.DESTROYS,
        undo="up",
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
