"""Resolves a path in a task's spec to a path on this machine."""

import contextlib
import os
from pathlib import Path

from swarmtui.objects.encoding.codec import MalformedObject, decode_json
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.project_paths import relocate_path


def resolve_path(stored: str, state_directory: Path, manifest: Manifest) -> str:
    """Return the absolute form of a stored path, adjusted if the project directory has been moved."""
    project = Path(os.path.normpath(state_directory / manifest.base_directory))
    if not os.path.isabs(stored):
        return str(project / os.path.expanduser(stored))
    former = manifest.project_directories
    with contextlib.suppress(OSError, MalformedObject):  # Read cluster.json too: `manifest` may predate a move.
        former |= decode_json((state_directory / "cluster.json").read_bytes(), Manifest).project_directories
    return str(relocate_path(Path(os.path.normpath(stored)), project, former))
