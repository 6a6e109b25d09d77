"""Sums up what a build may read, so that `up --wait` asks the builder only after a change.

The inputs are the build's settings, its Dockerfile, its whole contexts after `.dockerignore`, and the project's images
that it names. Which of those files it really reads is left to the builder, whose cache then decides what to build.
A directory counts even if a service mounts it, because a `RUN` may have made something else from it.
"""

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path

from swarmtui.commands.local.images.build_context import BuildContext, read_ignore_lines
from swarmtui.commands.local.images.dockerignore import DockerIgnore
from swarmtui.commands.local.source_files import walk_files
from swarmtui.engine.database_signs import is_database_file
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.build_flags import CONTEXT_FLAG

UNKNOWN = ""
_IMAGE_WORD = re.compile(r"\w[\w./-]*")


class BuildInputs:
    """The inputs of the builds of the project in `directory`. Create one for each command. Its methods block."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._digest_files = cache(_digest_files)  # several services often share a context

    def digest(self, build: Build, base_ids: Iterable[str]) -> str:
        """Return the digest of the inputs, or UNKNOWN if they cannot be read. `base_ids` are those of its bases."""
        try:
            return _digest([*self._inputs(build), *base_ids])
        except OSError, ValueError:  # the build reports it
            return UNKNOWN

    def _inputs(self, build: Build) -> Iterator[object]:
        flags = [(flag.name, flag.value, flag.path) for flag in build.flags]
        yield build.context, build.dockerfile, build.options, flags, [build.variables.get(name) for name in build.args]
        if not build.is_remote:
            context = BuildContext.of(build, self._directory)
            yield _read_dockerfile(build, self._directory)
            yield self._digest_files(str(context.top), tuple(context.read_ignore_file()))
        for flag in build.flags:
            if flag.name == CONTEXT_FLAG and flag.path:
                top = Path(flag.path_in(str(self._directory)))
                yield self._digest_files(str(top), tuple(read_ignore_lines(top)))


def find_bases(name: str, builds: Mapping[str, Build], directory: Path) -> list[str]:
    """Name the other services on whose images this one's may be built.

    Any mention of an image counts, because a variable may lead to it, as in `FROM ${BASE}`. One too many costs only a
    build from the cache.
    """
    build = builds[name]
    texts = [value or build.variables.get(key, "") for key, value in build.args.items()]
    if not build.is_remote:
        with suppress(OSError):  # the build reports it
            texts.append(_read_dockerfile(build, directory))
    words = {*_IMAGE_WORD.findall(text) for text in texts}
    others = {other: builds[other].image for other in builds if builds[other].image != build.image}
    return [other for other, image in others.items() if other in build.bases or _repository(image) in words]


def _repository(image: str) -> str:
    """Return the name without its tag, and without a registry's host if that has a port."""
    return str(_IMAGE_WORD.findall(re.sub(r":[^/]*$", "", image))[-1])


def _read_dockerfile(build: Build, directory: Path) -> str:
    file = BuildContext.of(build, directory).dockerfile
    return build.dockerfile_inline or file.read_text("utf-8-sig", "surrogateescape")


def _digest_files(top: str, ignore_lines: tuple[str, ...]) -> str:
    ignore = DockerIgnore(ignore_lines)
    prefix = f"{top.rstrip('/')}/"
    states = []
    for entry in walk_files(top, lambda path: not ignore.ignores_all_below(path.removeprefix(prefix))):
        name = entry.path.removeprefix(prefix)
        if not ignore.ignores(name) and not is_database_file(entry.path):
            with suppress(FileNotFoundError):
                status = entry.stat(follow_symlinks=False)
                states.append((name, status.st_mode, status.st_size, status.st_mtime_ns))
    return _digest(states)


def _digest(parts: Iterable[object]) -> str:
    return hashlib.sha256(json.dumps(list(parts)).encode()).hexdigest()
