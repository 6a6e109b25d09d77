"""Locates the user's state directory, which holds what belongs to no project directory."""

from __future__ import annotations

import os
from pathlib import Path

import platformdirs

NOWHERE = Path(os.devnull) / "no-home-directory"  # nothing is found there, and nothing can be made


def state_directory() -> Path:
    """Holds notes of clusters, task output and the packaged default cluster. NOWHERE for a user without a home."""
    try:
        found = platformdirs.user_state_path("swarmtui")
    except RuntimeError:  # older ones give a path that begins with ~
        return NOWHERE
    return found if found.is_absolute() else NOWHERE
