"""Records which engines hold tags of the cluster (`engine.pin_tags`), so that `down` finds them and asks no other."""

from __future__ import annotations

from pathlib import Path

from swarmtui.storage.files import replace_file

IMAGE_ENGINES_NAME = "image-engines"  # a file in the cluster's directory, with one address per line


def image_engines(directory: Path) -> list[str]:
    try:
        return (directory / IMAGE_ENGINES_NAME).read_text("utf-8").splitlines()
    except (OSError, ValueError):
        return []


def record_image_engine(directory: Path, address: str) -> None:
    """Record that the engine at `address` is about to get a tag. Raises OSError."""
    if address not in (known := image_engines(directory)):
        replace_file(directory / IMAGE_ENGINES_NAME, "\n".join((*known, address)).encode(), durable=False)
