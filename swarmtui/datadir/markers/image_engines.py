"""Records which engines hold tags of the cluster (`engine.pin_tags`), so that `down` finds them and asks no other."""

from pathlib import Path

from swarmtui.datadir.markers.marker import lines_marker

IMAGE_ENGINES_NAME = "image-engines"  # a file in the cluster's directory, with one address per line


def image_engines(directory: Path) -> list[str]:
    return list(lines_marker(directory / IMAGE_ENGINES_NAME).read() or ())


def record_image_engine(directory: Path, address: str) -> None:
    """Record that the engine at `address` is about to get a tag. Raises OSError."""
    if address not in (addresses := image_engines(directory)):
        lines_marker(directory / IMAGE_ENGINES_NAME).write([*addresses, address], durable=False)
