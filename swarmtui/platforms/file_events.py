"""How the system reports changes to files."""

from __future__ import annotations

import sys


def watches_whole_trees() -> bool:
    """True where a tree costs one watch whatever it contains, and many watches are slow (FSEvents on macOS). With inotify or
    polling, each directory has a cost."""
    return sys.platform == "darwin"
