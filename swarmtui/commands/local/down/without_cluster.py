"""What `down --rmi` and `down --volumes` do in a project that has no cluster."""

from functools import partial

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.local.down.option_steps import remove_own_images
from swarmtui.commands.local.down.plan import DownOptions, Volume
from swarmtui.commands.local.down.report import kept_data_error
from swarmtui.commands.local.up.facts import find_compose_volumes
from swarmtui.commands.workspace.loading.project import load_project, read_project
from swarmtui.engine.labels import Owner


async def remove_project_images(context: Context, options: DownOptions) -> None:
    up_options = UpOptions(profile=options.profiles, names=options.services, no_deps=True, with_manual_jobs=True)
    await remove_own_images(context, *read_project(context.place, context.machine, up_options), options)


async def fail_if_compose_has_volumes(context: Context, options: DownOptions) -> None:
    """Raise CommandFailed if the next `up` would take over volumes that Docker Compose has created."""
    try:
        project = load_project(context.place, context.machine, UpOptions(profile=options.profiles))
    except CommandFailed:  # No `up` can follow with these files.
        return
    names, mounts = await find_compose_volumes(context, project)
    volume = partial(Volume, engine="selected", owner=Owner.COMPOSE)
    volumes = [volume(name=name) for name in names]
    volumes += [volume(name=mount.source, slot_key=mount.key, outside_container=mount.container) for mount in mounts]
    if volumes:
        raise kept_data_error(volumes, project.directory)
