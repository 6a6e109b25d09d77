"""Requests new containers for a service whose spec is unchanged.

A restart reuses a Compose service's stopped container. Replacing the service's token in the cluster's directory prevents that once,
without a change to the spec that would differ from the project's file.
"""

from __future__ import annotations

from pathlib import Path

from swarmtui.engine.leftovers import read_note
from swarmtui.objects.identifiers import new_id

DIRECTORY_NAME = "recreate"


def request_recreate(directory: Path, service: str) -> None:
    """Call this before the service's tasks are replaced. Raises OSError."""
    (directory / DIRECTORY_NAME).mkdir(exist_ok=True)
    (directory / DIRECTORY_NAME / service).write_text(new_id(), "utf-8")


def recreate_token(directory: Path, service: str) -> str:
    return read_note(directory / DIRECTORY_NAME / service)
