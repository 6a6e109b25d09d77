"""Puts together a project's files, name, profiles and variables. Every command that reads a project starts here."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.selection.links import entered_project
from swarmtui.commands.workspace.selection.project import Selection
from swarmtui.commands.workspace.selection.surroundings import outer_dot_envs
from swarmtui.commands.workspace.selection.variables import EnvFiles
lazy from swarmtui.commands.framework.machine_api import Machine


class ResolvedProject(Struct, frozen=True):
    paths: tuple[Path, ...]
    variables: EnvFiles
    profiles: tuple[str, ...] = ()  # if there are none, COMPOSE_PROFILES applies
    piped: Mapping[Path, str] = {}  # the texts of the files that came from pipes
    name: str = ""  # from -p
    entered: Path | None = None  # the project's directory, as the user has reached it through links


def resolve_project(
    place: Place,
    machine: Machine,
    selection: Selection,
    more_profiles: Sequence[str] = (),
    *,
    is_standalone: bool = False,
) -> ResolvedProject:
    """Resolve the selected files with the command's options.

    The files of a stack or a test are standalone: they mean the same from any directory, and -p does not name them.
    """
    options = place.project
    profiles = tuple(dict.fromkeys((*options.profiles, *more_profiles)))
    first = selection.files[0]
    outer = () if is_standalone else outer_dot_envs(place, machine, first)
    variables = EnvFiles(options.env_files, place.working_directory, place.environment, outer)
    if is_standalone:
        return ResolvedProject(selection.files, variables, profiles, selection.piped)
    entered = entered_project(place, first.parent)
    return ResolvedProject(selection.files, variables, profiles, selection.piped, options.name, entered)
