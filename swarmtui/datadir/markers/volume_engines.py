"""Records which engines hold a cluster's volumes, so that `down --volumes` finds them even if DOCKER_HOST changes."""

from pathlib import Path

from swarmtui.datadir.markers.marker import lines_marker, text_marker

VOLUME_ENGINES_NAME = "volume-engines"  # a file in the cluster's directory, with one address per line


def volume_engines(directory: Path) -> list[str]:
    return sorted(set(lines_marker(directory / VOLUME_ENGINES_NAME).read() or ()))


def record_volume_engine(directory: Path, address: str) -> None:
    """Record that the engine at `address` holds volumes of the cluster. Raises OSError."""
    if address not in volume_engines(directory):
        text_marker(directory / VOLUME_ENGINES_NAME).append(f"{address}\n")
