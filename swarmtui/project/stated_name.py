"""Reads the project name that a command states, by Compose's precedence: `-p`, COMPOSE_PROJECT_NAME, the files' `name`.

Most commands that change something read it, so the parsers are imported only for a file that may have a name.
"""

import enum
import re
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.objects.manifest import Manifest
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate
from swarmtui.parsing.located import SourceFile
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.file_text import FileText, is_yaml
lazy from swarmtui.parsing.toml import read_located_toml

NAME_VARIABLE = "COMPOSE_PROJECT_NAME"
_MAY_HAVE_NAME = re.compile(r"\bname\W*[:=]", re.IGNORECASE)


class NameSource(enum.StrEnum):
    """Where a name comes from, if not from a file. The values are used in messages."""

    OPTION = "--project-name"
    VARIABLE = NAME_VARIABLE
    DIRECTORY = "the directory's name"  # for comparing a command that states no name with a cluster that has one


class NameInFile(Struct, frozen=True):
    """The `name` key of a project file, as the source of a name."""

    file: str
    is_literal: bool  # the name is written out, and uses no variable

    def __str__(self) -> str:
        return f"the name in {self.file}"


class StatedName(Struct, frozen=True):
    """A project name, and where it was given."""

    name: str  # empty if a file's `name` is an unset variable
    source: NameSource | NameInFile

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
        return StatedName(option, NameSource.OPTION)
    is_compose = bool(files) and is_yaml(files[0].name)
    if is_compose and environment.get(NAME_VARIABLE):
        return StatedName(environment[NAME_VARIABLE], NameSource.VARIABLE)
    if is_compose:  # the name of a Compose project comes only from its YAML files
        files = [file for file in files if is_yaml(file.name)]
    for file in reversed(files):
        stated = _read_name_in_file(file, environment)
        if stated is not None:
            return stated
    return None


def _read_name_in_file(file: FileText, environment: Mapping[str, str]) -> StatedName | None:
    """Return the last name in the file, or None if it has none or is invalid."""
    if not _MAY_HAVE_NAME.search(file.text):
        return None
    try:
        written_names = _written_names(file)
        if not written_names:
            return None
        written = written_names[-1]
        name = interpolate(written, environment, set())
    except InvalidClusterFile, InvalidInterpolation:
        return None  # the error is reported when the whole project is read
    return StatedName(name, NameInFile(file.name, is_literal="$" not in written))


def may_hide_name(files: Sequence[FileText], environment: Mapping[str, str]) -> bool:
    """Whether a syntax error or an unset variable leaves it unknown which project the files name."""
    try:
        for file in files:
            for written in _written_names(file):
                interpolate(written, environment, set())
    except InvalidClusterFile, InvalidInterpolation:
        return True
    return False


def compose_name(text: str) -> str:
    """Normalize a name as Compose does: `My Shop.v2` becomes `myshopv2`."""
    return re.sub("[^a-z0-9_-]", "", text.lower()).lstrip("_-")


def _written_names(file: FileText) -> list[str]:
    """Return the names in the file's documents, in order. Raises InvalidClusterFile."""
    if is_yaml(file.name):
        entries = (document.get("name") for document in read_yaml(file.text, SourceFile(file.name)))
        names = [entry.value for entry in entries if entry]
    else:
        names = [read_located_toml(file.text, SourceFile(file.name)).lookup("cluster.name").value]
    return [name for name in names if isinstance(name, str)]
