"""Finds the container that a process runs in. Linux only: elsewhere, containers run in a virtual machine."""

import re
from pathlib import Path

# Docker and Podman mount /etc/hostname from a directory that is named after the container.
_HOSTNAME_MOUNT = re.compile(rb"/([0-9a-f]{64})/(?:userdata/)?hostname /etc/hostname ")


def container_of_process(pid: int) -> str:
    """Return the ID of the process's container, or "" if it has none, or the same one as this process."""
    container_id = _container_id(str(pid))
    return "" if container_id == _container_id("self") else container_id


def _container_id(process: str) -> str:
    try:
        match = _HOSTNAME_MOUNT.search(Path(f"/proc/{process}/mountinfo").read_bytes())
    except OSError:
        return ""
    return match[1].decode() if match else ""
