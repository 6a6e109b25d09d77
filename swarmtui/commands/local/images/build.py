"""Runs `docker build` for a project's services before they start, and shows its output.

The image ID is stored in each service's labels, so any rebuild, even outside swarmtui, updates the service at the next
`up`.
"""

import os
import posixpath
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import chain
from pathlib import Path
from typing import IO

import attrs

from swarmtui import tentative
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import BuildFailed, CommandFailed
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.images.build_context import DOCKERFILES, BuildContext, copy_additional_context
from swarmtui.commands.local.images.build_inputs import UNKNOWN, BuildInputs, find_bases
from swarmtui.commands.local.images.build_lock import building
from swarmtui.commands.local.images.variants import lacks_variant
from swarmtui.commands.machine.docker_command import (
    docker_argv_for_shell,
    docker_output,
    image_id,
    passable_by_name,
)
from swarmtui.commands.machine.docker_logins import with_variable_logins
from swarmtui.commands.machine.docker_steps import run_docker_step
from swarmtui.datadir.built_images import other_builder, record_build, recorded_inputs
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.scratch import scratch_directory
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.image_pins import BUILT_LABEL
from swarmtui.objects.programs import images_of
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.build_flags import BUILDX_EXTRAS, CONTEXT_FLAG, BuildFlag
from swarmtui.util.threads import run_in_thread

BUILDKIT_VARIABLE = "DOCKER_BUILDKIT"
# Turn off provenance records: with the containerd image store, they give every build a different image ID.
STABLE_IMAGE_ID = {"BUILDX_NO_DEFAULT_ATTESTATIONS": "1"}
ERROR_OUTPUT = 2  # build progress goes to stderr, because it is not the command's result


async def with_built_images(
    context: Context,
    file: ClusterFile,
    directory: Path,
    rebuild: bool,
    message_type: type[Line | Note] = Line,
    flags: Sequence[str] = (),
    always: Sequence[str] = (),
    no_build: bool = False,
    kept_locks: ExitStack | None = None,
    *,
    builds_edits: bool = False,
) -> ClusterFile:
    """Build the missing images, and return the file with each image's ID in its services' labels.

    `rebuild` rebuilds all images, and `always` names services to rebuild in any case. An image that was built by
    another checkout or for another platform counts as missing, except with `no_build` or without a Dockerfile here.
    With `builds_edits`, the builder is asked for all of them if the inputs of any have changed (`build_inputs`).
    `message_type` is the kind of output that announces each build, and `flags` are passed to `docker build`. For
    `kept_locks`, see `building`. Raises CommandFailed.
    """
    services = dict(file.services)
    bases = {name: find_bases(name, file.builds, directory) for name in file.builds}
    builds = _needed_builds(file, bases)
    async with building(context.out, (with_default_tag(build.image) for build in builds.values()), kept_locks):
        images = {}  # by service name, the ID of its image, or "" if that must be built
        for name, build in builds.items():
            if rebuild or name in always:
                images[name] = ""
            else:
                images[name] = await image_id(context.place.environment, build.image)
        for name, build in builds.items():
            platform = services[name].task_template.container_spec.platform if name in services else ""
            problem = await _why_unsuitable(context.place, build, images[name], platform, directory)
            if problem and not no_build and _has_dockerfile(build, directory):
                context.out.show(Note(f"{problem}, so {name} is built again"))
                images[name] = ""
        _require_dockerfiles({name: build for name, build in builds.items() if not images[name]}, directory)
        inputs = BuildInputs(directory)

        async def digest_inputs(name: str) -> str:
            return await run_in_thread(inputs.digest, builds[name], [images.get(base, "") for base in bases[name]])

        async def has_changed(name: str) -> bool:
            recorded = recorded_inputs(with_default_tag(builds[name].image), images[name], directory)
            return recorded == UNKNOWN or recorded != await digest_inputs(name)

        to_ask = [name for name, build in builds.items() if builds_edits and _has_dockerfile(build, directory)]
        if any([await has_changed(name) for name in to_ask]):
            images |= dict.fromkeys(to_ask, "")
        for name, build in builds.items():
            if not images[name]:
                tentative.require_own_process()  # a build may need the terminal, and must end with the command
                context.out.show(message_type(f"building {name}"))
                images[name] = await build_and_record(context, name, build, directory, flags, await digest_inputs(name))
            users = (
                user for user, spec in file.services.items() if tagged_image(spec) == with_default_tag(build.image)
            )
            services |= {user: _with_built_image_label(file.services[user], images[name]) for user in users}
    return attrs.evolve(file, services=services)


async def _why_unsuitable(place: Place, build: Build, image: str, platform: str, directory: Path) -> str:
    """Return why the existing image, whose ID is `image`, is not what this build would produce, or ""."""
    if other_directory := other_builder(with_default_tag(build.image), image, directory):
        return f"the image {build.image} was built in {other_directory}"
    if image and await lacks_variant(place.environment, build.image, platform):
        return f"the image {build.image} is not for {platform}"
    return ""


def _needed_builds(file: ClusterFile, bases: Mapping[str, Sequence[str]]) -> dict[str, Build]:
    """Return the builds, bases first: those of the selected services, and those of others whose images they need."""
    services = file.services
    used_images = {*all_images(spec) for spec in services.values()}
    stated_bases = {*file.builds[name].bases for name in services.keys() & file.builds.keys()}
    used_images |= {with_default_tag(file.builds[base].image) for base in stated_bases if base in file.builds}
    selected_images = {with_default_tag(build.image) for name, build in file.builds.items() if name in services}
    order = [*group for group in topological_groups({**services, **file.builds}, dependency_graph(services.values()))]
    borrowed_images = used_images - selected_images  # which no selected service builds
    builds = {}
    for name in chain.from_iterable(topological_groups(order, bases)):
        if name not in file.builds:
            continue
        build = file.builds[name]
        if name in services or with_default_tag(build.image) in borrowed_images:
            builds[name] = build
    return builds


def tagged_image(spec: ServiceSpec) -> str:
    """Return the service's image with a tag, or "" for a process."""
    return with_default_tag(spec.task_template.container_spec.image) if spec.task_template.is_container else ""


def all_images(spec: ServiceSpec) -> set[str]:
    """Return the images of the service and its `pre_start` steps, with tags. A process has none."""
    task = spec.task_template
    return set(map(with_default_tag, images_of(task.container_spec))) if task.is_container else set()


def with_default_tag(image: str) -> str:
    return image if ":" in posixpath.basename(image) else f"{image}:latest"


def _require_dockerfiles(builds: Mapping[str, Build], directory: Path) -> None:
    """Raise CommandFailed naming every missing Dockerfile, before any time is spent on building."""
    missing = {}
    for name, build in builds.items():
        if not _has_dockerfile(build, directory):
            missing[name] = f"{name} (no {Path(build.context, build.dockerfile or DOCKERFILES[0])})"
    if missing:
        advice = "fix `build`, or run the service as a process with x-swarmtui: {command: …}"
        raise BuildFailed(f"cannot build {', '.join(missing.values())}; {advice}", service=next(iter(missing)))


def _has_dockerfile(build: Build, directory: Path) -> bool:
    if build.dockerfile_inline or build.is_remote:
        return True
    return os.path.exists(BuildContext.of(build, directory).dockerfile)


async def build_and_record(
    context: Context, name: str, build: Build, directory: Path, flags: Sequence[str] = (), inputs: str = UNKNOWN
) -> str:
    """Build the image, record it as this directory's, and return its ID. The caller holds its lock (`building`)."""
    try:
        await build_image(context, name, build, directory, flags)
    except CommandFailed as error:
        raise BuildFailed(str(error), name) from None
    image = await image_id(context.place.environment, build.image)
    record_build(with_default_tag(build.image), image, directory, inputs)
    return image


async def build_image(context: Context, name: str, build: Build, directory: Path, flags: Sequence[str] = ()) -> None:
    """Run `docker build` for the service `name`, keeping `.swarmtui/` out of the context. Raises CommandFailed."""
    shell = {**STABLE_IMAGE_ID, **build.variables, **context.place.environment}
    stdin: IO[bytes] | bytes = b""
    supported = await _supported_flags(context.out, name, build, shell)
    words = (*(flag.as_argument(str(directory)) for flag in supported), *flags)
    build, shell = _with_args_in_environment(build, shell, words)
    with ExitStack() as stack:
        try:
            scratch = Path(stack.enter_context(scratch_directory(directory, "build")))
            file_flags = [
                _without_cluster_directory(flag, directory, scratch / f"context-{number}").as_argument(str(directory))
                for number, flag in enumerate(supported)
            ]
            if build.dockerfile_inline:
                build = _with_dockerfile(build, scratch / "inline" / DOCKERFILES[0])
            files = BuildContext.of(build, directory)
            if not _contains_cluster_directory(files.top, directory):
                file_option = ("--file", build.file_argument) if build.dockerfile else ()
                source = (*file_option, build.context)
            elif await _has_buildkit(shell):
                shell[BUILDKIT_VARIABLE] = "1"  # BuildKit is the default only since Docker 23
                source = ("--file", str(files.copy_dockerfile(scratch)), build.context)
            else:
                source = ("--file", files.pack(scratch / "context.tar"), "-")
                directory = scratch  # so that podman does not pick up the project's Dockerfile instead
                stdin = stack.enter_context((scratch / "context.tar").open("rb"))
        except (OSError, ValueError) as error:
            raise CommandFailed(f"cannot build {name}: {error}; fix this or edit .dockerignore") from None
        command = (*docker_argv_for_shell(shell), "build", *build.options, *file_flags, *flags, *source)
        with with_variable_logins(shell) as environment:
            title = f"cannot build {name}: {command[0]} build"
            await run_docker_step(context, title, environment, command, cwd=directory, stdin=stdin, stdout=ERROR_OUTPUT)


def _with_args_in_environment(
    build: Build, shell: Mapping[str, str], flags: Sequence[str]
) -> tuple[Build, dict[str, str]]:
    """Move the values of the build's arguments to the environment, because they may be secret."""
    # `--secret=id=a,env=NAME` and `--build-arg=NAME` read the environment too.
    in_use = {flag.rpartition("=")[2] for flag in flags if flag.startswith(("--secret=", "--build-arg="))}
    by_name = passable_by_name(build.args, shell, in_use)
    return attrs.evolve(build, args={**build.args, **dict.fromkeys(by_name)}), {**shell, **by_name}


async def _supported_flags(out: Output, name: str, build: Build, shell: Mapping[str, str]) -> list[BuildFlag]:
    """Return the build's flags, without the optional ones that the installed builder would reject."""
    dropped = {flag.name for flag in build.flags} & BUILDX_EXTRAS
    if dropped and await _has_buildkit(shell):
        dropped = set()
    if dropped:
        out.show(Note(f"{name}: building without {', '.join(sorted(dropped))}: docker buildx is not available"))
    return [flag for flag in build.flags if flag.name not in dropped]


def _without_cluster_directory(flag: BuildFlag, project: Path, copy: Path) -> BuildFlag:
    """If the flag names an additional context that contains `.swarmtui/`, return one that names a filtered `copy`."""
    if flag.name != CONTEXT_FLAG or not flag.path:
        return flag
    top = Path(os.path.realpath(flag.path_in(str(project))))
    if not _contains_cluster_directory(top, project):
        return flag
    copy_additional_context(top, copy)
    return BuildFlag(flag.name, flag.value, str(copy))


def _with_dockerfile(build: Build, file: Path) -> Build:
    """Write the build's inline Dockerfile to `file`, and return a build that uses that."""
    file.parent.mkdir()
    file.write_text(build.dockerfile_inline, "utf-8")
    return attrs.evolve(build, dockerfile=str(file))


def _contains_cluster_directory(context_root: Path, project: Path) -> bool:
    """Whether the build context has a `.swarmtui/` at its root, or in the project's directory or one of its parents."""
    bases = (project.resolve(), *project.resolve().parents, context_root)
    return any(base.is_relative_to(context_root) and os.path.exists(base / DIRECTORY_NAME) for base in bases)


async def _has_buildkit(shell: Mapping[str, str]) -> bool:
    """Whether BuildKit is installed and enabled. The exit code is not enough: podman runs buildah for `buildx`."""
    is_allowed = shell.get(BUILDKIT_VARIABLE, "").lower() not in ("0", "f", "false")
    return is_allowed and "buildx" in await docker_output(shell, "buildx", "version")


def _with_built_image_label(spec: ServiceSpec, image: str) -> ServiceSpec:
    container = spec.task_template.container_spec
    labels = {**container.labels, BUILT_LABEL: image}
    template = attrs.evolve(spec.task_template, container_spec=attrs.evolve(container, labels=labels))
    return attrs.evolve(spec, task_template=template)
