"""Locates the per-user state directory, which holds data that belongs to no project."""

import json
import os
from pathlib import Path

import platformdirs

NOWHERE = Path(os.devnull) / "no-home-directory"  # a path that cannot exist or be created
CLUSTERS_MAX = 1_000  # the most registration files that are read


def state_directory() -> Path:
    """Return the per-user state directory, or NOWHERE if the user has no home directory."""
    try:
        directory = platformdirs.user_state_path("swarmtui")
    except RuntimeError:  # older platformdirs versions return a path that starts with ~ instead
        return NOWHERE
    return directory if directory.is_absolute() else NOWHERE


def user_key_path() -> Path:
    """Return the file of the user's key (`secrets_keys`). With `sudo`, two users may share a state directory."""
    return state_directory() / f"user-{os.getuid()}.key"


def key_advice() -> str:
    """Say how to open what another user's key has encrypted, or one that was lost."""
    return f"copy the earlier key to {user_key_path()} and run: swarmtui down && swarmtui up"


def registry_directory() -> Path:
    """Return the directory in which `up` registers each cluster (`client.discovery`)."""
    return state_directory() / "clusters"


def registered_directory(cluster_id: str) -> Path | None:
    """Return the `.swarmtui/` in which `up` last started this cluster."""
    try:
        return Path(json.loads((registry_directory() / f"{cluster_id}.json").read_text())["directory"])
    except OSError, ValueError, KeyError, TypeError:
        return None
