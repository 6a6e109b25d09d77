"""Describes how file watching differs between Linux, WSL and macOS."""

import os
import sys


def watches_whole_trees() -> bool:
    """Whether one file watch covers a whole tree, as with macOS's FSEvents. inotify needs one per directory."""
    return sys.platform == "darwin"


def needs_polling() -> bool:
    """Whether to poll for changes, by watchfiles' rules. WSL has no events for the files of Windows."""
    if setting := os.environ.get("WATCHFILES_FORCE_POLLING"):
        return setting.lower() not in ("false", "disable", "disabled")
    return "microsoft-standard" in os.uname().release.lower()
