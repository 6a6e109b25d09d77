"""Describes how file watching differs between Linux and macOS."""

from __future__ import annotations

import sys


def watches_whole_trees() -> bool:
    """Whether one file watch covers a whole tree, as with macOS's FSEvents. inotify needs one per directory."""
    return sys.platform == "darwin"
