"""Chooses a project's name: that of its cluster, or else the one that the command states, or else its directory's.

A command states a name through `-p`, COMPOSE_PROJECT_NAME or the `name` in its files (`stated_name`).
"""

import re
import unicodedata
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.objects.manifest import Manifest
from swarmtui.objects.notations import check_name
from swarmtui.objects.specs import NAME_LENGTH_MAX
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.stated_name import NAME_VARIABLE, NameInFile, compose_name, read_stated_name


class Naming(Struct, frozen=True):
    """The names that were chosen for a project."""

    override: str = ""  # a cluster name that overrides the one in the files
    compose_project: str = ""  # the Compose project name; "" without a Compose file

    @property
    def variables(self) -> dict[str, str]:
        """The variables that make the project's name available for interpolation."""
        return {NAME_VARIABLE: self.compose_project} if self.compose_project else {}


def choose_project_name(
    files: Sequence[FileText], environment: Mapping[str, str], requested: str, directory: str, cluster: Manifest | None
) -> Naming:
    """Choose the project's name. Raises ValueError if it is invalid.

    `requested` is the value of -p, and `directory` is the name of the project's directory. `cluster` is the project's
    existing cluster, if any, whose name it keeps.
    """
    stated = read_stated_name(files, environment, requested)
    if cluster is not None:
        return Naming(cluster.name if stated else "", cluster.compose_project)
    is_compose = is_yaml(files[0].name)
    if stated is None:
        return Naming("", compose_name(directory) if is_compose else "")
    if not isinstance(stated.source, NameInFile):
        return Naming(check_name(stated.name, stated.source), compose_name(stated.name) if is_compose else "")
    if not is_compose:
        return Naming()
    name = _valid_name(stated.name, directory)
    # Without an override, `name: ${COMPOSE_PROJECT_NAME:-shop}-dev` would be expanded twice, to `shop-dev-dev`.
    needs_override = name != stated.name or any(NAME_VARIABLE in file.text for file in files)
    return Naming(name if needs_override else "", compose_name(name or directory))


def cluster_name_for(directory: str) -> str:
    """Derive a cluster name from a directory's name: strip accents and replace non-DNS characters with `-`."""
    decomposed = unicodedata.normalize("NFKD", directory)
    letters = "".join(character for character in decomposed if not unicodedata.combining(character))
    return re.sub("[^A-Za-z0-9]+", "-", letters).strip("-")[:NAME_LENGTH_MAX].strip("-") or "swarm"


def _valid_name(written: str, directory: str) -> str:
    """Convert a Compose `name` to a valid cluster name, falling back to the directory's name."""
    try:
        return check_name(written, "name")
    except ValueError:
        return compose_name(written) or compose_name(directory)
