"""Deletes the directory of a cluster that may be running."""

import shutil
from pathlib import Path

from tests.support.waiting import wait_for


def delete_while_in_use(directory: Path) -> None:
    """Repeat the deletion until the directory is gone, because the cluster may write a file in the middle of it."""

    def is_deleted() -> bool:
        shutil.rmtree(directory, ignore_errors=True)
        return not directory.exists()

    wait_for(is_deleted, f"the deletion of {directory}")
