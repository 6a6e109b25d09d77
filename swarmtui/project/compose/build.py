"""Parses the `build` of a service into the inputs of `docker build`."""

import posixpath
import re
from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import as_table
from swarmtui.parsing.tables import as_scalar_text, describe_value
from swarmtui.project.compose.build_flags import BuildFlag, References, is_url, read_flags
from swarmtui.project.loader import ProjectReader

_KEYS = ("context", "dockerfile", "dockerfile_inline", "target", "args")


@attrs.frozen
class Build:
    """An image build. `context` is relative to the project, and `dockerfile`, if set, is relative to `context`."""

    image: str
    context: str
    dockerfile: str = ""
    target: str = ""
    args: Mapping[str, str | None] = frozendict()  # None: the value is in `variables`, to keep it off the command line
    variables: Mapping[str, str] = frozendict()  # the values of the variables that `args` and secrets refer to by name
    dockerfile_inline: str = ""
    flags: tuple[BuildFlag, ...] = ()
    bases: tuple[str, ...] = ()  # services whose images are additional build contexts
    is_remote: bool = False  # whether `context` is a URL

    @property
    def file_argument(self) -> str:
        """The value of `--file`: the Dockerfile's path, prefixed with the context if that is local. "" if unset."""
        if self.is_remote or not self.dockerfile:
            return self.dockerfile
        return posixpath.join(self.context, self.dockerfile)

    @property
    def options(self) -> tuple[str, ...]:
        """The options of `docker build` that contain no paths."""
        words = ["--tag", self.image]
        if self.target:
            words += ["--target", self.target]
        for key, value in self.args.items():
            words += ["--build-arg", key if value is None else f"{key}={value}"]
        return tuple(words)


def default_image(project: str, service: str) -> str:
    """Return a valid name for a built image: lower case, with only `.`, `_`, `__` or dashes as separators."""
    name = f"{project}-{service}".lower().strip("._-")
    return re.sub(r"[._-]{2,}", _valid_separator, name)


def _valid_separator(match: re.Match[str]) -> str:
    separator = match[0]
    return separator if re.fullmatch("__|-+", separator) else "-" * len(separator)


def read_build(service: Located, key: str, image: str, reader: ProjectReader, root: Located, project: str) -> Build:
    """Read a service's `build`, a path or a table, which may refer to secrets and services of the project `root`."""
    written = service.table()["build"]
    settings = written if isinstance(written.value, dict) else written.with_value({"context": written})
    if platform := service.get("platform"):
        settings = settings.with_entries(platforms=platform)
    references = References(root, lambda name: default_image(project, name))
    values: dict[str, Any] = {}
    flags: list[BuildFlag] = []
    for name, item in settings.table().items():
        if name not in _KEYS:
            with reader.collecting():
                flags += read_flags(name, item, f"{key}.{name}", reader, references)
        elif name == "args":
            args = as_table(item, "environment").table()
            try:
                values[name] = {
                    arg: None if argument.value is None else as_scalar_text(argument.plain())
                    for arg, argument in args.items()
                }
            except ValueError as error:
                reader.refuse(item, f"{key}.{name}", str(error))
            for arg, argument in args.items():
                if argument.value is None and arg in argument.source.environment:
                    references.variables[arg] = argument.source.environment[arg]
        elif isinstance(item.value, str):
            values[name] = item.value
        elif item.value is not None:
            reader.refuse(item, f"{key}.{name}", f"must be a string, not {describe_value(item.plain())}")
    context = str(values.pop("context", "."))
    values["is_remote"] = is_url(context)
    if not values["is_remote"]:
        place = settings.get("context") or written
        context = posixpath.normpath(posixpath.expanduser(place.source.path(context or ".")))
    return Build(
        image, context, variables=references.variables, flags=tuple(flags), bases=tuple(references.services), **values
    )
