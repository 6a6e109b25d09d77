"""Walks the files of a project in which an edit can matter, for builds and for restarts."""

import os
from collections.abc import Callable, Iterator
from contextlib import suppress

from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.user_state import state_directory
from swarmtui.engine.database_signs import marks_database_directory

# swarmtui, Git and Python write to these by themselves.
_NOT_CODE = frozenset({DIRECTORY_NAME, ".git", "__pycache__"})


def walk_files(top: str, should_enter: Callable[[str], bool]) -> Iterator[os.DirEntry[str]]:
    """Yield everything below `top` but directories, in a fixed order. No link is followed. Blocks.

    The directories of databases are skipped, and so is what cannot be read, which is usually one of those.
    """
    own_state = os.path.realpath(state_directory())  # it lies in a project that is the home directory
    pending = [top]
    while pending:
        directory = pending.pop()
        entries = []
        with suppress(OSError), os.scandir(directory) as listing:
            entries = sorted(listing, key=lambda entry: entry.name)
        if directory != top and any(marks_database_directory(entry.name) for entry in entries):
            continue
        for entry in entries:
            if entry.name in _NOT_CODE:
                continue
            if not entry.is_dir(follow_symlinks=False):
                yield entry
            elif entry.path != own_state and should_enter(entry.path):
                pending.append(entry.path)
