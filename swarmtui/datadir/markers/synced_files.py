"""Tracks the files that `watch` copied into a service's containers, so that a replacement gets them too.

The list is `synced/SERVICE.json` in the cluster's directory. It is valid for one image, and until `down`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

SYNCED_NAME = "synced"

SyncedFiles = Mapping[str, str]
"""Host file paths, keyed by their path in the container."""


def load_sync_list(directory: Path, service: str, image_id: str) -> SyncedFiles:
    try:
        return dict(json.loads(_synced_list_path(directory, service).read_bytes())[_digest(image_id)])
    except (OSError, ValueError, KeyError, TypeError):
        return {}


def save_sync_list(directory: Path, service: str, image_id: str, files: SyncedFiles) -> None:
    """Save the service's list of synced files. Raises OSError."""
    file = _synced_list_path(directory, service)
    file.parent.mkdir(exist_ok=True)
    temporary = file.with_suffix(".tmp")
    temporary.write_text(json.dumps({_digest(image_id): files}), encoding="utf-8")
    temporary.replace(file)


def _synced_list_path(directory: Path, service: str) -> Path:
    return directory / SYNCED_NAME / f"{service}.json"


def _digest(image_id: str) -> str:
    return image_id.removeprefix("sha256:")  # The podman command omits this prefix.
