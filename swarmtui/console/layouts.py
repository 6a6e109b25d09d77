"""Defines the services and Raft layouts, and saves the user's choice in the cluster's directory."""

import enum
from contextlib import suppress
from pathlib import Path

from swarmtui.objects.manifest import Manifest
from swarmtui.parsing.user_files import read_user_file

RAFT, SERVICES, TASKS, OUTPUT, EVENTS = PANES = (1, 2, 3, 4, 5)
TALL = 30  # minimum screen height for additional panes
FILE_NAME = "console-layout"


class ScreenLayout(enum.StrEnum):
    SERVICES = "services"
    RAFT = "raft"
    SWARM = "swarm"  # for a Docker swarm: stacked tables


def initial_layout(manifest: Manifest, directory: Path | None) -> ScreenLayout:
    """Return the saved layout, or a default: SERVICES for one manager, a Compose file or a Procfile; otherwise RAFT."""
    if directory is not None:
        with suppress(OSError, ValueError):
            return ScreenLayout(read_user_file(directory / FILE_NAME).decode().strip())
    is_project = bool(manifest.cluster_file) and not manifest.cluster_file.endswith(".toml")
    return ScreenLayout.SERVICES if is_project or len(manifest.managers) == 1 else ScreenLayout.RAFT


def remember_layout(layout: ScreenLayout, directory: Path) -> None:
    with suppress(OSError):  # if saving fails, the layout still applies until the console exits
        (directory / FILE_NAME).touch(mode=0o600)
        (directory / FILE_NAME).write_text(f"{layout}\n", encoding="utf-8")
