"""`build`, `pull`, `push` and `images`: manage a project's images. They need no cluster."""

from contextlib import ExitStack

import attrs
from msgspec.structs import replace

from swarmtui.commands.framework.command import Arguments, Command, Needs, Parameter, Risk, Run, flag, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import human_bytes
from swarmtui.commands.framework.options.compose import SERVICES, parse_pull_policy
from swarmtui.commands.framework.options.project import FILE_OPTIONS
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Column, Listing, Note, Row
from swarmtui.commands.local.images.build import tagged_image, with_built_images
from swarmtui.commands.local.images.pull_policy import never_pulled_images
from swarmtui.commands.local.images.transfer import (
    built_images,
    local_images,
    pull_images,
    run_docker_per_image,
    used_images,
)
from swarmtui.commands.machine.docker_command import docker_output
from swarmtui.commands.workspace.loading.project import load_project, read_project
lazy from swarmtui.commands.local.images.unused_pins import replace_unused_pins

COLUMNS = (Column("SERVICE", "Service"), Column("IMAGE", "Image"), Column("IMAGE ID", "ID"), Column("SIZE", "Size"))
QUIET = flag("-q --quiet", "Hide the progress")
INCLUDE_DEPS = flag("--include-deps", "Include the services' dependencies")
BUILDKIT_PROGRESS = {"auto": "auto", "tty": "tty", "plain": "plain", "json": "rawjson", "quiet": "quiet"}
"""BuildKit's name for each of Compose's types of progress output."""


def _parse_progress(text: str) -> str:
    if text not in BUILDKIT_PROGRESS:
        raise ValueError(f"expected one of {', '.join(BUILDKIT_PROGRESS)}, not {text!r}")
    return text


def _with_build_progress(context: Context, progress: str) -> Context:
    """Pass --progress on as a variable, because the older builder rejects the flag."""
    environment = {**context.place.environment, "BUILDKIT_PROGRESS": BUILDKIT_PROGRESS[progress]}
    return attrs.evolve(context, place=attrs.evolve(context.place, environment=environment))


def _service_selection(arguments: Arguments) -> UpOptions:
    options = UpOptions.from_arguments(arguments)
    no_deps = not arguments.if_declared(INCLUDE_DEPS)
    return attrs.evolve(options, no_deps=no_deps, takes_new_name=True, with_manual_jobs=True)


async def run_build(context: Context, arguments: Arguments) -> None:
    options = _service_selection(arguments)
    file, directory = read_project(context.place, context.machine, options)
    project = load_project(context.place, context.machine, attrs.evolve(options, takes_new_name=False))
    assert project.file is not None
    if not built_images(file):
        context.out.show(Note("no services to build"))
    switches = {"no_cache": "--no-cache", "pull_base": "--pull", "quiet": "--quiet"}
    flags = [word for name, word in switches.items() if arguments.get_flag(name)]
    flags += [f"--build-arg={text}" for text in arguments.get_texts("build_arg")]
    flags += [f"--ssh={text}" for text in arguments.get_texts("ssh")]
    progress = arguments.get_text("progress")
    if progress == "quiet":
        flags.append("--quiet")
    elif progress:
        context = _with_build_progress(context, progress)
    # If the project was renamed, its cluster still uses the images with the old name. Build those too, or the next `up`
    # would run the old build.
    if built_images(project.file) != built_images(file):
        await with_built_images(context, file, directory, rebuild=True, message_type=Note, flags=flags)
    with ExitStack() as locks:
        built = await with_built_images(
            context, project.file, directory, rebuild=True, message_type=Note, flags=flags, kept_locks=locks
        )
        if built_images(built) and not project.is_copy and context.machine.is_running(project.directory):
            await replace_unused_pins(context, project.directory, built.services.values())
    if arguments.get_flag("push"):
        await run_push(context, arguments)


async def run_pull(context: Context, arguments: Arguments) -> None:
    file, _ = read_project(context.place, context.machine, _service_selection(arguments))
    policy = arguments.get_text("policy")
    quiet = arguments.value(QUIET)
    built = built_images(file)
    if not arguments.get_flag("ignore_buildable"):  # These can be built instead, so a failed pull is no error.
        await pull_images(
            context, file, built - local_images(file) - never_pulled_images(file), policy, quiet=quiet, may_fail=True
        )
    may_fail = arguments.get_flag("ignore_pull_failures")
    await pull_images(
        context, file, used_images(file) - built - never_pulled_images(file), policy, quiet=quiet, may_fail=may_fail
    )


async def run_push(context: Context, arguments: Arguments) -> None:
    file, _ = read_project(context.place, context.machine, _service_selection(arguments))
    images = built_images(file) - local_images(file)
    if not images:
        context.out.show(Note("nothing to push: no service has both build and image"))
    may_fail = bool(arguments.if_declared("ignore_push_failures"))  # `build --push` has no such option
    await run_docker_per_image(context, "push", images, quiet=arguments.value(QUIET), may_fail=may_fail)


async def run_images(context: Context, arguments: Arguments) -> None:
    file, _ = read_project(context.place, context.machine, _service_selection(arguments))
    rows = []
    for name, spec in file.services.items():
        image = tagged_image(spec)
        if not image:
            continue
        words = ("image", "inspect", "--format", "{{.Id}} {{.Size}}", image)
        if id_and_size := await docker_output(context.place.environment, *words):
            id, size = id_and_size.removeprefix("sha256:").split()
            values = {"Service": name, "Image": image, "ID": id, "Size": int(size)}
            rows.append(Row(values, {"ID": id[:12], "Size": human_bytes(int(size), 1000)}))
    context.out.show(Listing(COLUMNS, rows))


def _image_command(name: str, summary: str, run: Run, *options: Parameter, risk: Risk = Risk.CHANGE) -> Command:
    return Command(
        name=(name,),
        summary=summary,
        parameters=(SERVICES, *FILE_OPTIONS, *options),
        run=run,
        risk=risk,
        needs=Needs.NOTHING,
        in_console=False,
    )


COMMANDS: tuple[Command, ...] = (
    _image_command(
        "build",
        "Build the images of services",
        run_build,
        option("--build-arg", "Set a build-time variable", metavar="KEY=VALUE", repeated=True),
        flag("--no-cache", "Do not use the build cache"),
        option("--progress", f"Build output: {', '.join(BUILDKIT_PROGRESS)}", metavar="TYPE", reader=_parse_progress),
        flag("--pull", "Pull newer base images", name="pull_base"),
        flag("--push", "Push the images afterwards"),
        option("--ssh", "SSH agent or key for the build", metavar="ID[=PATH]", repeated=True),
        replace(INCLUDE_DEPS, flags=("--with-dependencies",)),
        QUIET,
    ),
    _image_command(
        "pull",
        "Pull the images of services",
        run_pull,
        flag("--ignore-buildable", "Skip images that can be built"),
        flag("--ignore-pull-failures", "Succeed even if an image cannot be pulled"),
        option(
            "--policy", "When to pull: always or missing", metavar="POLICY", default="always", reader=parse_pull_policy
        ),
        INCLUDE_DEPS,
        QUIET,
    ),
    _image_command(
        "push",
        "Push the built images of services",
        run_push,
        flag("--ignore-push-failures", "Succeed even if an image cannot be pushed"),
        INCLUDE_DEPS,
        QUIET,
    ),
    _image_command(
        "images", "List the images of services", run_images, flag("-q --quiet", "Only show IDs"), risk=Risk.READ
    ),
)
