"""Locates the per-user state directory, which holds data that belongs to no project."""

from __future__ import annotations

import os
from pathlib import Path

import platformdirs

NOWHERE = Path(os.devnull) / "no-home-directory"  # a path that cannot exist or be created


def state_directory() -> Path:
    """Return the per-user state directory, or NOWHERE if the user has no home directory."""
    try:
        found = platformdirs.user_state_path("swarmtui")
    except RuntimeError:  # older platformdirs versions return a path that starts with ~ instead
        return NOWHERE
    return found if found.is_absolute() else NOWHERE
