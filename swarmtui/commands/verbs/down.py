"""`down`: stop a cluster and optionally delete its data."""

from __future__ import annotations

import shlex

from swarmtui.commands.framework.command import YES, Arguments, Command, Context, Needs, Risk, flag, option
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.options.compose import REMOVE_ORPHANS, TIMEOUT
from swarmtui.commands.selection.project import ProjectNotStarted, select
from swarmtui.commands.selection.scopes import SCOPES
from swarmtui.datadir.markers.exited import clear_exited_marker


async def run_down(context: Context, arguments: Arguments) -> None:
    from swarmtui.client.discovery import CopiedCluster

    machine, volumes = context.machine, arguments.get_flag("volumes")
    try:
        directory = select(context, SCOPES["down"], stopped_default=True).directory
    except CopiedCluster as copy:
        if not volumes:
            raise
        from swarmtui.commands.deploy.volumes import confirm_deletion

        await confirm_deletion(context, arguments, copy.directory)
        machine.remove(copy.directory)
        context.out.show(Line(f"deleted the copy {copy.directory}; the cluster in {copy.original.parent} is unchanged"))
        return
    except ProjectNotStarted as error:  # Compose scripts often start with `down` and expect it to succeed
        context.out.show(Note(str(error)))
        return
    manifest = machine.manifest(directory)
    name = manifest.name
    if volumes:
        from swarmtui.commands.deploy.other_project import refuse_other_project
        from swarmtui.commands.deploy.volumes import confirm_deletion, container_volumes, delete_container_volumes
        from swarmtui.commands.images.pins import remove_pin_tags

        advice = f"to delete all its data: swarmtui down --volumes --cluster {shlex.quote(str(directory.parent))}"
        refuse_other_project(context, arguments, directory, advice)
        await confirm_deletion(context, arguments, directory, await container_volumes(directory, manifest.id))
    if await machine.wake_host(directory):
        if arguments.get(REMOVE_ORPHANS) or arguments.get(TIMEOUT) is not None:
            from swarmtui.commands.deploy.down_options import apply_down_options

            await apply_down_options(context, arguments, directory)
        await shut_down(context, directory, name, with_progress=True)
    elif clear_exited_marker(directory):
        await machine.kill_leftovers(directory)
        context.out.show(Line(f"{name} is down"))
    elif await machine.kill_leftovers(directory):
        context.out.show(Line(f"{name} is down; its host had already exited"))
    else:
        context.out.show(Note(f"{name} is not running"))
    if arguments.get_flag("rmi"):
        from swarmtui.commands.deploy.down_options import remove_images

        await remove_images(context, arguments, directory)
    if volumes:
        await delete_container_volumes(context, directory, manifest)
        await remove_pin_tags(context, directory, manifest)
        machine.remove(directory)
        context.out.show(Line(f"deleted {name}'s data: {directory}"))


def _parse_rmi(text: str) -> str:
    if text not in ("local", "all"):
        raise ValueError(f"expected local or all, not {text!r}")
    return text


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("down",),
        summary="Stop the cluster and keep its data",
        parameters=(
            flag("-v --volumes", "Also delete the cluster's data and volumes"),
            REMOVE_ORPHANS,
            option(
                "--rmi",
                "Remove the services' images: all, or local for those built without a name",
                metavar="TYPE",
                reader=_parse_rmi,
            ),
            TIMEOUT,
            YES,
        ),
        run=run_down,
        risk=Risk.DESTROYS,
        undo="up",
        needs=Needs.NOTHING,
        in_console=False,
    ),
)
