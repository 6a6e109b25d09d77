"""Reads the project name that a command states, by Compose's precedence: `-p`, COMPOSE_PROJECT_NAME, the files' `name`.

Most commands that change something read it, so the parsers are imported only for a file that may have a name.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from msgspec import Struct

from swarmtui.objects.manifest import Manifest
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate
from swarmtui.parsing.located import SourceFile
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.file_text import FileText, is_yaml

NAME_OPTION = "--project-name"
NAME_VARIABLE = "COMPOSE_PROJECT_NAME"
_MAY_HAVE_NAME = re.compile(r"\bname\W*[:=]", re.IGNORECASE)


class StatedName(Struct, frozen=True):
    """A project name that was given explicitly, and not derived from the directory."""

    name: str  # empty if a file's `name` is an unset variable
    source: str  # where it was given: the option, the variable, or "the name in FILE"
    literal_in: str = ""  # the file in which the name is written out; "" if it is from no file, or uses a variable

    @property
    def is_from_file(self) -> bool:
        return self.source not in (NAME_OPTION, NAME_VARIABLE)

    def is_name_of(self, cluster: Manifest, directory: str) -> bool:
        """Whether this is the name of the cluster, or of its Compose project.

        A cluster that was not created from a Compose file has no such project. The name of the project's `directory`
        takes its place, as it would in Compose.
        """
        project = cluster.compose_project or compose_name(directory) or cluster.name
        return self.name == cluster.name or compose_name(self.name) == project


def read_stated_name(files: Sequence[FileText], environment: Mapping[str, str], option: str) -> StatedName | None:
    """Return the stated name, or None if the directory names the project. `option` is the value of -p."""
    if option:
        return StatedName(option, NAME_OPTION)
    is_compose = bool(files) and is_yaml(files[0].name)
    if is_compose and environment.get(NAME_VARIABLE):
        return StatedName(environment[NAME_VARIABLE], NAME_VARIABLE)
    for file in reversed(files):
        # The name of a Compose project comes only from its YAML files.
        if _MAY_HAVE_NAME.search(file.text) and (is_yaml(file.name) or not is_compose):
            with suppress(InvalidClusterFile, InvalidInterpolation):  # reported when the whole project is read
                for written in _written_names(file):
                    name = interpolate(written, environment, set())
                    return StatedName(name, f"the name in {file.name}", literal_in="" if "$" in written else file.name)
    return None


def may_hide_name(files: Sequence[FileText], environment: Mapping[str, str]) -> bool:
    """Whether a syntax error or an unset variable leaves it unknown which project the files name."""
    try:
        for file in files:
            for written in _written_names(file):
                interpolate(written, environment, set())
    except (InvalidClusterFile, InvalidInterpolation):
        return True
    return False


def compose_name(text: str) -> str:
    """Normalize a name as Compose does: `My Shop.v2` becomes `myshopv2`."""
    return re.sub("[^a-z0-9_-]", "", text.lower()).lstrip("_-")


def _written_names(file: FileText) -> Iterator[str]:
    """Yield the name of each of the file's documents, the last first. Raises InvalidClusterFile."""
    if is_yaml(file.name):
        entries = (document.get("name") for document in read_yaml(file.text, SourceFile(file.name)))
        names = [entry.value for entry in entries if entry]
    else:
        from swarmtui.parsing.toml import read_located_toml

        names = [read_located_toml(file.text, SourceFile(file.name)).lookup("cluster.name").value]
    yield from (name for name in reversed(names) if isinstance(name, str))
