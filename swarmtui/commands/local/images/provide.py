"""Pulls and builds a project's images as the options of `up` and `run` ask."""

from contextlib import ExitStack
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.local.images.build import with_built_images
from swarmtui.commands.local.images.pull_policy import images_due_for_pull
from swarmtui.commands.local.images.transfer import (
    built_images,
    images_built_elsewhere,
    local_images,
    missing_images,
    pull_images,
    used_images,
)
from swarmtui.project.cluster_file import ClusterFile


async def provide_images(
    context: Context,
    file: ClusterFile,
    directory: Path,
    options: UpOptions,
    message_type: type[Line | Note] = Line,
    kept_locks: ExitStack | None = None,
    *,
    builds_edits: bool = False,
) -> ClusterFile:
    """Pull and build the images, and return the file with the IDs of the built ones. Raises CommandFailed.

    `message_type` is the kind of output that announces a build: a `Line` goes to stdout, and a `Note` to stderr.
    """
    built = built_images(file)
    if options.pull:
        await pull_images(context, file, used_images(file) - built, options.pull, quiet=options.quiet_pull)
    elif due := await images_due_for_pull(context.place, file) - local_images(file):
        await pull_images(context, file, due - built, "always", quiet=options.quiet_pull)
        # An image that the project can also build need not be in a registry.
        await pull_images(context, file, due & built, "always", quiet=options.quiet_pull, may_fail=True)
    if options.no_build:
        if missing := await missing_images(context.place, local_images(file)):
            raise CommandFailed(f"no such image: {', '.join(sorted(missing))}; build it with: swarmtui build")
        if foreign_images := await images_built_elsewhere(context.place, local_images(file), directory):
            problem = f"another checkout has built {', '.join(sorted(foreign_images))}"
            raise CommandFailed(f"{problem}; build it here with: swarmtui build")
        await pull_images(
            context, file, built - local_images(file), options.pull or "missing", quiet=options.quiet_pull
        )
    flags = ("--quiet",) if options.quiet_build else ()
    always_built = []
    if not options.no_build:
        always_built = [
            name for name, spec in file.services.items() if spec.task_template.container_spec.pull_policy == "build"
        ]
    return await with_built_images(
        context,
        file,
        directory,
        options.build,
        message_type,
        flags,
        always_built,
        options.no_build,
        kept_locks,
        builds_edits=builds_edits,
    )
