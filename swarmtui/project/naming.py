"""Names a project by Compose's precedence: `-p`, COMPOSE_PROJECT_NAME, the file's `name`, the directory.

A directory holds one cluster, which keeps the name that it was created with.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

import attrs

from swarmtui.objects.manifest import Manifest
from swarmtui.objects.notations import check_name
from swarmtui.parsing.interpolation import InvalidInterpolation, interpolate
from swarmtui.parsing.located import Source
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.yaml import read_yaml
from swarmtui.project.loader import FileText, is_yaml

NAME_VARIABLE = "COMPOSE_PROJECT_NAME"
_MAY_HAVE_NAME = re.compile(r"\bname\W*:")


@attrs.frozen
class Naming:
    override: str = ""  # a cluster name that overrides the one in the files
    compose_project: str = ""  # the Compose project name; "" without a Compose file
    notes: tuple[str, ...] = ()

    @property
    def variables(self) -> dict[str, str]:
        """The variables that make the project's name available for interpolation."""
        return {NAME_VARIABLE: self.compose_project} if self.compose_project else {}


def choose_project_name(
    files: Sequence[FileText], environment: Mapping[str, str], requested: str, directory: str, existing: Manifest | None
) -> Naming:
    """Choose the project's name. `requested` is the value of -p.

    Raises ValueError if the requested name is invalid or differs from the existing cluster's.
    """
    is_compose = is_yaml(files[0].name)
    asked = requested or (environment.get(NAME_VARIABLE, "") if is_compose else "")
    source = "--project-name" if requested else NAME_VARIABLE
    written = _name_in_files(files, environment) if is_compose else None
    wanted = asked or ("" if written is None else _valid_name(written, directory))
    if existing is None:
        if asked:
            check_name(asked, source)
        project = compose_name(wanted or directory) if is_compose else ""
        # Without an override, `name: ${COMPOSE_PROJECT_NAME:-shop}-dev` would be expanded twice, to `shop-dev-dev`.
        overrides = wanted != written or bool(asked) or any(NAME_VARIABLE in file.text for file in files)
        return Naming(wanted if overrides else "", project)
    if wanted in ("", existing.name, existing.compose_project):
        return Naming(wanted and existing.name, existing.compose_project)
    # Accept COMPOSE_PROJECT_NAME for a cluster from swarmtui 0.5.0, which ignored it, so that the cluster still starts.
    if requested or (asked and existing.compose_project):
        problem = f"{source} is {asked}, but this directory's cluster is named {existing.name}"
        raise ValueError(f"{problem}; a second project needs its own directory")
    note = f"the cluster keeps its name {existing.name}; the project name {wanted} applies only to a new cluster"
    return Naming(existing.name, existing.compose_project, (note,))


def compose_name(text: str) -> str:
    """Normalize a name as Compose does: `My Shop.v2` becomes `myshopv2`."""
    return re.sub("[^a-z0-9_-]", "", text.lower()).lstrip("_-")


def _valid_name(written: str, directory: str) -> str:
    """Convert a Compose `name` to a valid cluster name, falling back to the directory's name."""
    try:
        return check_name(written, "name")
    except ValueError:
        return compose_name(written) or compose_name(directory)


def _name_in_files(files: Sequence[FileText], environment: Mapping[str, str]) -> str | None:
    """Read the files' `name` before the other keys, which may refer to it as ${COMPOSE_PROJECT_NAME}."""
    for file in reversed(files):
        if is_yaml(file.name) and _MAY_HAVE_NAME.search(file.text):
            with suppress(InvalidClusterFile, InvalidInterpolation):  # reported when the whole project is read
                for document in reversed(read_yaml(file.text, Source(file.name))):
                    if (name := document.get("name")) and isinstance(name.value, str):
                        return interpolate(name.value, environment, set())
    return None
