"""Lets containers read a file under SELinux."""

import os
import sys
from contextlib import suppress
from pathlib import Path

LABEL_ATTRIBUTE = "security.selinux"
SHARED_LABEL = b"system_u:object_r:container_file_t:s0"


def label_for_containers(path: Path) -> None:
    """Relabel a file that swarmtui has created, as the mount option `z` would. A file without a label gets none.

    That option needs the API's `Binds`, for which an engine replaces a deleted file with a directory that root owns.
    """
    if sys.platform == "linux":
        with suppress(OSError):  # There is no SELinux, or its policy does not confine containers.
            os.getxattr(path, LABEL_ATTRIBUTE, follow_symlinks=False)
            os.setxattr(path, LABEL_ATTRIBUTE, SHARED_LABEL, follow_symlinks=False)
