"""Records which engines hold a cluster's volumes, so that `down --volumes` finds them even if DOCKER_HOST changes."""

from __future__ import annotations

from pathlib import Path

VOLUME_ENGINES_NAME = "volume-engines"  # a file in the cluster's directory, with one address per line


def volume_engines(directory: Path) -> list[str]:
    try:
        return sorted(set((directory / VOLUME_ENGINES_NAME).read_text("utf-8").splitlines()))
    except (OSError, ValueError):
        return []


def record_volume_engine(directory: Path, address: str) -> None:
    """Record that the engine at `address` holds volumes of the cluster. Raises OSError."""
    if address not in volume_engines(directory):
        with (directory / VOLUME_ENGINES_NAME).open("a", encoding="utf-8") as file:
            file.write(f"{address}\n")
