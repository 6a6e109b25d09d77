"""Warns if keys or secrets had to go into the project, because the state directory is out of reach."""

from pathlib import Path

from swarmtui.datadir.host_info import read_info
from swarmtui.datadir.layout import AUTHORITY_CERTIFICATE, DIRECTORY_NAME, Layout
from swarmtui.datadir.user_state import state_directory
from swarmtui.version import SAME, __version__, compare_versions


def describe_files_in_project(directory: Path) -> list[str]:
    """Return the warning, if any, for the `.swarmtui/` of a running cluster."""
    layout = Layout(directory)
    host = read_info(layout)
    if host is None or compare_versions(host.version, __version__) != SAME:
        return []  # `status` advises the upgrade
    if (directory / AUTHORITY_CERTIFICATE).exists():
        problem = f"{state_directory()} is not writable, so the cluster's keys are in {DIRECTORY_NAME}/"
        return [f"{problem}; set XDG_STATE_HOME to a writable directory outside the project"]
    if any(layout.nodes.glob("*/tasks/*/secrets")) or any(layout.nodes.glob("*/tasks/*/task.pem")):
        problem = f"a task's user or container engine cannot reach {state_directory()}"
        effect = f"the task's secrets and certificate are in {DIRECTORY_NAME}/"
        return [f"{problem}, so {effect}; set XDG_STATE_HOME to a directory that it can reach"]
    return []
