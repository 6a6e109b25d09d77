"""Reads a mount of a stack file, which is a table or a string such as `data:/data:ro`."""

import re
from typing import Any

_PART = re.compile(r"(?:[A-Za-z]:\\)?[^:]*")  # the colon of a Windows drive is not a separator
_PATH = re.compile(r"[./~]|\\\\|[A-Za-z]:\\")


def mount_source(mount: Any) -> str:
    """Return the mount's source, which is empty for an anonymous volume."""
    if isinstance(mount, dict):
        return str(mount.get("source", ""))
    first = _first_mount_field(str(mount))
    return "" if first == str(mount) else first


def mount_target(mount: Any) -> str:
    if isinstance(mount, dict):
        return str(mount.get("target", ""))
    source = mount_source(mount)
    return _first_mount_field(str(mount).removeprefix(f"{source}:"))


def with_source(mount: Any, source: str) -> Any:
    return mount | {"source": source} if isinstance(mount, dict) else source + mount.removeprefix(mount_source(mount))


def is_bind(mount: Any) -> bool:
    return mount.get("type") == "bind" if isinstance(mount, dict) else is_host_path(mount_source(mount))


def volume_key(mount: Any) -> str:
    """Return the mount's key in the top-level `volumes`, or ""."""
    source = mount_source(mount)
    is_volume = mount.get("type") in ("volume", "cluster") if isinstance(mount, dict) else True
    if not is_volume or is_host_path(source) or source.startswith("group:"):
        return ""
    return source


def is_host_path(source: str) -> bool:
    """Whether the source is a path, in Unix or Windows syntax, since a swarm's nodes may run either."""
    return bool(_PATH.match(source))


def _first_mount_field(text: str) -> str:
    match = _PART.match(text)
    return match[0] if match else ""
