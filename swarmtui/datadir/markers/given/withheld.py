"""Lists the variables that tasks do not inherit, because a project file or a stack reads a secret from them."""

import json
import os
from collections.abc import Callable, Collection
from pathlib import Path

import attrs

from swarmtui.datadir.markers.given.file import change_given, read_given
from swarmtui.datadir.markers.given.record import Given


def withheld_names(directory: Path) -> set[str]:
    return set(read_given(directory).withheld)


def record_withheld_names(directory: Path, names: Collection[str], file: Path, stack: str = "") -> None:
    """Keep future tasks from inheriting these variables from the shell or `.env`. Raises OSError.

    They replace the variables that were recorded for this project `file` and `stack`.
    """
    owner = f"{stack} {json.dumps(os.path.relpath(file, directory.parent))}"

    def with_names(given: Given) -> Given:
        withheld = _without_owners(given, lambda recorded: recorded == owner)
        for name in names:
            withheld[name] = tuple(sorted({*withheld.get(name, ()), owner}))
        return attrs.evolve(given, withheld=withheld)

    change_given(directory, with_names)


def release_withheld_names(directory: Path, stack: str) -> None:
    """Stop withholding variables for a stack that was removed. Raises OSError."""

    def without_stack(given: Given) -> Given:
        return attrs.evolve(given, withheld=_without_owners(given, lambda owner: owner.startswith(f"{stack} ")))

    change_given(directory, without_stack)


def _without_owners(given: Given, is_released: Callable[[str], bool]) -> dict[str, tuple[str, ...]]:
    """Drop each variable that loses its last owner. One from 0.7.0 has never had any, and stays."""
    withheld = {}
    for name, owners in given.withheld.items():
        remaining = tuple(owner for owner in owners if not is_released(owner))
        if remaining or not owners:
            withheld[name] = remaining
    return withheld
