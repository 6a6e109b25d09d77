"""Lists the files of a cluster that is running. `Path.rglob` and `Path.stat` fail if it deletes one meanwhile."""

import os
from contextlib import suppress
from pathlib import Path


def stats_below(directory: Path) -> dict[Path, os.stat_result]:
    """Return the status of each file and directory in it, at any depth."""
    stats = {}
    for parent, directories, files in os.walk(directory):
        for path in (Path(parent, name) for name in (*directories, *files)):
            with suppress(FileNotFoundError):
                stats[path] = path.stat()
    return stats
