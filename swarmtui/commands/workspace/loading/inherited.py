"""The variables that a project's processes get from the shell and `.env` when they start."""

from collections.abc import Mapping
from pathlib import Path

from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.project.cluster_file import ClusterFile


def inherited_variables(file: ClusterFile, directory: Path, shell: Mapping[str, str]) -> dict[str, str]:
    """Return the variables for the project in `directory`. Its `.env` may be a pipe, and is read only if it is used."""
    is_dot_env_used = any(map(reads_dot_env, file.services.values()))
    dot_env = read_dot_env(directory, shell)[0] if is_dot_env_used else {}
    return without_hidden_variables(file, {**shell, **dot_env})


def without_hidden_variables(file: ClusterFile, variables: Mapping[str, str]) -> dict[str, str]:
    """Leave out the variables that hold secrets, and swarmtui's own."""
    withheld = {source.variable for source in file.sources}
    return {key: value for key, value in variables.items() if key not in withheld and not key.startswith("SWARMTUI_")}
