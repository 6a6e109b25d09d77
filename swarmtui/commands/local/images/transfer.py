"""Pulls, pushes and removes a project's images with the docker command, which has the user's logins."""

import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmtui import tentative
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.images.build import ERROR_OUTPUT, all_images, tagged_image, with_default_tag
from swarmtui.commands.local.images.variants import lacks_variant
from swarmtui.commands.machine.docker_command import docker_argv_for_shell, image_id, run_docker
from swarmtui.commands.machine.docker_logins import with_variable_logins
from swarmtui.datadir.built_images import other_builder
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.build import default_image


def service_images(file: ClusterFile) -> set[str]:
    return {tagged_image(spec) for spec in file.services.values()} - {""}


def used_images(file: ClusterFile) -> set[str]:
    """Return the images of the services and of their steps."""
    return {*all_images(spec) for spec in file.services.values()}


def built_images(file: ClusterFile) -> set[str]:
    return {with_default_tag(build.image) for build in file.builds.values()} & used_images(file)


def local_images(file: ClusterFile) -> set[str]:
    """Return the built images that have no explicit name in the file and are therefore in no registry."""
    projects = (file.name, file.compose_project or file.name)
    default_images = {with_default_tag(default_image(project, name)) for project in projects for name in file.builds}
    return default_images & built_images(file)


async def missing_images(place: Place, images: Iterable[str]) -> set[str]:
    return {image for image in images if not await image_id(place.environment, image)}


async def images_of_other_platforms(place: Place, file: ClusterFile, images: set[str]) -> set[str]:
    """Return those of the `images` that the engine has, but not for the platform of their service."""
    shell = place.environment
    platforms = _service_platforms(file)
    return {image for image in images if await lacks_variant(shell, image, platforms.get(image, ""))}


def _service_platforms(file: ClusterFile) -> dict[str, str]:
    """Return the platform of each service's own image."""
    return {tagged_image(spec): spec.task_template.container_spec.platform for spec in file.services.values()}


async def images_built_elsewhere(place: Place, images: Iterable[str], directory: Path) -> set[str]:
    """Return the images that another project directory has built, such as a second checkout."""
    shell = place.environment
    foreign_images = set()
    for image in images:
        local_id = await image_id(shell, image)
        if other_builder(image, local_id, directory):
            foreign_images.add(image)
    return foreign_images


async def run_docker_per_image(
    context: Context,
    verb: str,
    images: Iterable[str],
    *,
    quiet: bool,
    may_fail: bool = False,
    platforms: Mapping[str, str] = frozendict(),
) -> None:
    """Run `docker VERB` for each image, continuing after a failure.

    With `may_fail`, a failure is only a note. `platforms` has the value of --platform for the images that need one.
    """
    shell = context.place.environment

    async def run(image: str) -> None:
        tentative.require_own_process()  # a credential helper may need the terminal
        flags = ["--platform", platforms[image]] if platforms.get(image) else []
        command = (*docker_argv_for_shell(shell), verb, *flags, "--", image)
        stdout = subprocess.DEVNULL if quiet else ERROR_OUTPUT
        with with_variable_logins(shell) as environment:
            result = await run_docker(environment, command, stdout=stdout)
        if result.returncode:
            text = f"{command[0]} {verb} {image} exited with code {result.returncode}"
            if not may_fail:
                raise CommandFailed(text)
            context.out.show(Note(text))

    await for_each(context.out, sorted(images), run)


async def pull_images(
    context: Context, file: ClusterFile, images: set[str], policy: str, *, quiet: bool, may_fail: bool = False
) -> None:
    """Pull the images by `policy`: "always" pulls all, "missing" the missing ones, and "never" fails for those."""
    platforms = dict.fromkeys(images, file.default_platform)
    platforms |= _service_platforms(file)
    if policy == "always":
        images_to_pull = images
    else:
        images_to_pull = await missing_images(context.place, images)
    if policy == "missing":
        images_to_pull |= await images_of_other_platforms(context.place, file, images)
    if policy == "never" and images_to_pull:
        raise CommandFailed(f"no such image: {', '.join(sorted(images_to_pull))}; get it with: swarmtui pull")
    await run_docker_per_image(context, "pull", images_to_pull, quiet=quiet, may_fail=may_fail, platforms=platforms)
