"""Requests new containers, or new anonymous volumes, for a service whose spec is unchanged.

A restart reuses a Compose service's stopped container. To prevent that once, a token in the cluster's directory is
replaced. The spec does not change, so it still matches the project's file. A second token is part of the names of the
service's anonymous volumes.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.datadir.files import read_text_or_empty
from swarmtui.objects.identifiers import new_id
from swarmtui.storage.files import replace_file

DIRECTORY_NAME = "recreate"
VOLUMES_DIRECTORY_NAME = "renewed-volumes"


def request_recreate(directory: Path, service: str) -> None:
    """Make the service's next tasks use new containers. Call this before replacing the tasks. Raises OSError."""
    (directory / DIRECTORY_NAME).mkdir(exist_ok=True)
    (directory / DIRECTORY_NAME / service).write_text(new_id(), "utf-8")


def recreate_token(directory: Path, service: str) -> str:
    return read_text_or_empty(directory / DIRECTORY_NAME / service)


def request_new_volumes(directory: Path, service: str) -> None:
    """Durably record that the service's next containers get new anonymous volumes. Raises OSError."""
    (directory / VOLUMES_DIRECTORY_NAME).mkdir(exist_ok=True)
    replace_file(directory / VOLUMES_DIRECTORY_NAME / service, new_id().encode())


def new_volumes_token(directory: Path, service: str) -> str:
    return read_text_or_empty(directory / VOLUMES_DIRECTORY_NAME / service)
