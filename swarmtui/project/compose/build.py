"""Parses the `build` of a service into the inputs of `docker build`."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.parsing.located import Written
from swarmtui.parsing.merging import as_table
from swarmtui.parsing.tables import as_scalar_text, shown
from swarmtui.project.compose.build_flags import BuildFlag, References, is_url, read_flags
from swarmtui.project.loader import ProjectReader

_KEYS = ("context", "dockerfile", "dockerfile_inline", "target", "args")


@attrs.frozen
class Build:
    """`context` as the project's directory sees it, `dockerfile` as the context does; "" is the usual one."""

    image: str
    context: str
    dockerfile: str = ""
    target: str = ""
    args: Mapping[str, str | None] = {}  # None: as in `variables`, which stay off the command line
    variables: Mapping[str, str] = {}
    dockerfile_inline: str = ""
    flags: tuple[BuildFlag, ...] = ()
    bases: tuple[str, ...] = ()  # the services whose images are its additional contexts
    is_remote: bool = False  # `context` is a URL

    @property
    def file_argument(self) -> str:
        """The value of `--file`, or "". The builder resolves it within a remote context, but not within a local one."""
        return self.dockerfile and posixpath.join("" if self.is_remote else self.context, self.dockerfile)

    @property
    def options(self) -> tuple[str, ...]:
        """Of `docker build`, without those that say where its files are."""
        words = ["--tag", self.image]
        if self.target:
            words += ["--target", self.target]
        for key, value in self.args.items():
            words += ["--build-arg", key if value is None else f"{key}={value}"]
        return tuple(words)


def default_image(project: str, service: str) -> str:
    """Docker takes no capitals, and between two words only `.`, `_`, `__` or dashes."""
    name = f"{project}-{service}".lower().strip("._-")
    return re.sub(r"[._-]{2,}", lambda run: run[0] if re.fullmatch("__|-+", run[0]) else "-" * len(run[0]), name)


def read_build(service: Written, key: str, image: str, reader: ProjectReader, root: Written, project: str) -> Build:
    """Reads the service's `build`, a path or a table. It may refer to secrets and other services of the project `root`."""
    written = service.table()["build"]
    said = written if isinstance(written.value, dict) else written.with_value({"context": written})
    if platform := service.get("platform"):
        said = said.with_keys(platforms=platform)
    references = References(root, lambda name: default_image(project, name))
    values: dict[str, Any] = {}
    flags: list[BuildFlag] = []
    for name, item in said.table().items():
        if name not in _KEYS:
            with reader.collecting():
                flags += read_flags(name, item, f"{key}.{name}", reader, references)
        elif name == "args":
            args = as_table(item, "environment").table()
            try:
                values[name] = {
                    arg: None if one.value is None else as_scalar_text(one.plain()) for arg, one in args.items()
                }
            except ValueError as error:
                reader.refuse(item, f"{key}.{name}", str(error))
            for arg, one in args.items():
                if one.value is None and arg in one.source.environment:
                    references.variables[arg] = one.source.environment[arg]
        elif isinstance(item.value, str):
            values[name] = item.value
        elif item.value is not None:
            reader.refuse(item, f"{key}.{name}", f"must be a string, not {shown(item.plain())}")
    context = str(values.pop("context", "."))
    values["is_remote"] = is_url(context)
    if not values["is_remote"]:
        place = said.get("context") or written
        context = posixpath.normpath(posixpath.expanduser(place.source.path(context or ".")))
    return Build(
        image, context, variables=references.variables, flags=tuple(flags), bases=tuple(references.services), **values
    )
