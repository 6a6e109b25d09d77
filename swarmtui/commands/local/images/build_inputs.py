"""Sums up what a build reads, so that `up --wait` builds again only if an edit needs that.

The inputs are the Dockerfile, the build's settings, the project's own base images, and the files that it copies. A
directory is left out where every service that runs the image mounts the same files over it: an edit there is live.
A file that the Dockerfile names singly always counts, because that is how a list of packages gets installed.
"""

import glob
import hashlib
import json
import os
import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from swarmtui.commands.local.images.build_context import BuildContext
from swarmtui.commands.local.images.dockerfile import Copy, read_dockerfile
from swarmtui.commands.local.images.dockerignore import DockerIgnore
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.build_flags import CONTEXT_FLAG

UNKNOWN = ""
_NOT_CODE = (DIRECTORY_NAME, ".git")  # a commit is no edit


def digest_inputs(build: Build, directory: Path, users: Sequence[ServiceSpec], base_ids: Mapping[str, str]) -> str:
    """Return the digest of the build's inputs, or UNKNOWN if they cannot be read. Blocks.

    `users` are the services that run the image. `base_ids` has the IDs of the project's other images, by their names.
    """
    digest = hashlib.sha256()
    try:
        for part in _inputs(build, directory, users, base_ids):
            digest.update(json.dumps(part).encode())
    except OSError, ValueError:  # the build reports it
        return UNKNOWN
    return digest.hexdigest()


def _inputs(
    build: Build, directory: Path, users: Sequence[ServiceSpec], base_ids: Mapping[str, str]
) -> Iterator[object]:
    flags = [(flag.name, flag.value, flag.path) for flag in build.flags]
    yield build.context, build.dockerfile, build.options, flags, [build.variables.get(name) for name in build.args]
    if build.is_remote:
        return
    context = BuildContext.of(build, directory)
    text = build.dockerfile_inline or context.dockerfile.read_text("utf-8-sig", "surrogateescape")
    yield text
    reads = read_dockerfile(text, build.target)
    named_images = {*reads.images, *(f"{image}:latest" for image in reads.images), *build.bases}
    yield sorted(image_id for name, image_id in base_ids.items() if name in named_images)
    ignore = DockerIgnore(context.read_ignore_file())
    for copy in reads.copies:
        for name in _matching_names(context.top, copy.source):
            path = context.top / name
            if path.is_dir():
                yield from _list_files(context.top, name, ignore, _mounted_over(path, copy, directory, users))
            elif not ignore.ignores(name):
                yield name, _describe_content(path)
    for flag in build.flags:
        if flag.name == CONTEXT_FLAG and flag.path:
            yield from _list_files(Path(flag.path_in(str(directory))), ".", DockerIgnore(()), ())


def _matching_names(top: Path, source: str) -> list[str]:
    return sorted(glob.glob(source, root_dir=top, recursive=True, include_hidden=True))


def _describe_content(path: Path) -> tuple[int, str]:
    with path.open("rb") as file:
        return path.stat().st_mode, hashlib.file_digest(file, "sha256").hexdigest()


def _list_files(top: Path, start: str, ignore: DockerIgnore, skipped: Collection[Path]) -> Iterator[object]:
    """Yield the name and state of everything below `start`, which is relative to the context."""
    pending = [start]
    while pending:
        parent = pending.pop()
        if top / parent in skipped:
            continue
        with suppress(PermissionError):  # such as the data of a database, which only a build that needs it fails on
            for entry in sorted(os.scandir(top / parent), key=lambda entry: entry.name):
                name = posixpath.normpath(f"{parent}/{entry.name}")
                if entry.name in _NOT_CODE:
                    continue
                if entry.is_dir(follow_symlinks=False):
                    if not ignore.ignores_all_below(name):
                        pending.append(name)
                elif not ignore.ignores(name) and top / name not in skipped:
                    status = entry.stat(follow_symlinks=False)
                    yield name, status.st_mode, status.st_size, status.st_mtime_ns


def _mounted_over(source: Path, copy: Copy, directory: Path, users: Sequence[ServiceSpec]) -> set[Path]:
    """Return the parts of a copied directory that every user of the image mounts in the place of their copy."""
    by_user = []
    for spec in users:
        binds = (mount for mount in spec.task_template.container_spec.mounts if mount.type is MountType.BIND)
        by_user.append({part for mount in binds if (part := _covered_part(source, copy, mount, directory))})
    parts = {*covered for covered in by_user}
    return {part for part in parts if all(any(map(part.is_relative_to, covered)) for covered in by_user)}


def _covered_part(source: Path, copy: Copy, mount: Mount, directory: Path) -> Path | None:
    """Return what the mount and the copy have in common, if both put it at the same place in the container."""
    mounted = (directory / os.path.expanduser(mount.source)).resolve()
    part = mounted if mounted.is_relative_to(source) else source
    if not copy.destination or not part.is_relative_to(mounted):
        return None
    by_copy = posixpath.normpath(posixpath.join(copy.destination, part.relative_to(source)))
    by_mount = posixpath.normpath(posixpath.join("/", mount.target, part.relative_to(mounted)))
    is_known = by_copy.startswith("/") and "$" not in by_copy  # otherwise the base image or a variable decides
    return part if by_copy == by_mount or not is_known else None
