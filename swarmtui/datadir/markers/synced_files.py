"""Tracks the files that `watch` copied into a service's containers, so that a replacement gets them too.

The list is `synced/SERVICE.json` in the cluster's directory. It is valid for one image, and until `down`.
"""

from collections.abc import Mapping
from pathlib import Path

from swarmtui.datadir.markers.marker import json_marker

SYNCED_NAME = "synced"

SyncedFiles = Mapping[str, str]
"""Host file paths, keyed by their path in the container."""


def load_sync_list(directory: Path, service: str, image_id: str) -> SyncedFiles:
    try:
        return dict((json_marker(_synced_list_path(directory, service)).read() or {})[_digest(image_id)])
    except ValueError, KeyError, TypeError:
        return {}


def save_sync_list(directory: Path, service: str, image_id: str, files: SyncedFiles) -> None:
    """Save the service's list of synced files. Raises OSError."""
    json_marker(_synced_list_path(directory, service)).write_with_parent({_digest(image_id): files}, durable=False)


def _synced_list_path(directory: Path, service: str) -> Path:
    return directory / SYNCED_NAME / f"{service}.json"


def _digest(image_id: str) -> str:
    return image_id.removeprefix("sha256:")  # The podman command omits this prefix.
