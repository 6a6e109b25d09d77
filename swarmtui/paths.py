"""The location of this package on disk."""

from pathlib import Path

PACKAGE_PARENT = Path(__file__).resolve().parents[1]
"""The directory that contains the `swarmtui` package. In a clone, this is the repository's root."""
