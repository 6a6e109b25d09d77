"""Keeps the PATH and VIRTUAL_ENV of the last `up`, which determine the program that a task's command runs.

`up` writes them to the cluster's directory, and each task reads them when it starts. They are not replicated. All other
shell variables come from the `up` or `run` that started the cluster.

Variables that are the source of a secret are withheld from tasks. Each has a file in `withheld/`, with a line
for each project file or stack that declares such a secret. A file from 0.7.0 is empty.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

NAMES = ("PATH", "VIRTUAL_ENV")
FILE_NAME = "shell.json"
WITHHELD_NAME = "withheld"
FILE_BYTES_MAX = 1024 * 1024
_WORD = re.compile(r"[\w.+-]+")


def save_shell_variables(directory: Path, environment: Mapping[str, str]) -> None:
    """Save the variables in the `directory` of the cluster or of a task. Raises OSError."""
    text = json.dumps({name: environment.get(name) for name in NAMES})  # ASCII, even if a path is not UTF-8
    temporary = directory / f".{FILE_NAME}.{os.getpid()}"
    with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="ascii") as file:
        file.write(text)
    os.replace(temporary, directory / FILE_NAME)


def with_saved_shell(directory: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Return `environment` with the saved variables applied, or unchanged if they cannot be read."""
    found = dict(environment)
    try:
        with open(directory / FILE_NAME, encoding="utf-8") as file:
            saved = json.loads(file.read(FILE_BYTES_MAX))
        values = {name: saved[name] for name in NAMES}
    except (OSError, ValueError, KeyError, TypeError):
        return found
    for name, value in values.items():
        if isinstance(value, str):
            found[name] = value
        else:
            found.pop(name, None)
    return found


def record_withheld_names(directory: Path, names: Collection[str], file: Path, stack: str = "") -> None:
    """Keep future tasks from inheriting these variables from the shell or `.env`. Raises OSError.

    They replace the variables that were recorded for this project `file` and `stack`.
    """
    owner = f"{stack} {json.dumps(os.path.relpath(file, directory.parent))}"
    for name in filter(_WORD.fullmatch, names):
        path = directory / WITHHELD_NAME / name
        path.parent.mkdir(mode=0o700, exist_ok=True)
        if owner not in (owners := _read_owners(path)):
            _write_owners(path, [*owners, owner])
    _release(directory, withheld_names(directory).difference(names), owner.__eq__)


def release_withheld_names(directory: Path, stack: str) -> None:
    """Stop withholding variables for a stack that was removed. Raises OSError."""
    _release(directory, withheld_names(directory), lambda owner: owner.startswith(f"{stack} "))


def _release(directory: Path, names: Collection[str], is_released: Callable[[str], bool]) -> None:
    for path in (directory / WITHHELD_NAME / name for name in names):
        owners = _read_owners(path)
        if any(map(is_released, owners)):
            _write_owners(path, [owner for owner in owners if not is_released(owner)])


def _read_owners(path: Path) -> list[str]:
    try:
        return path.read_text("utf-8", "replace").splitlines()
    except FileNotFoundError:
        return []


def _write_owners(path: Path, owners: list[str]) -> None:
    if owners:
        path.touch(mode=0o600)
        path.write_text("\n".join(owners), "utf-8")
    else:
        path.unlink(missing_ok=True)


def withheld_names(directory: Path) -> set[str]:
    """Return the names of the withheld variables. Raises OSError."""
    try:
        return set(os.listdir(directory / WITHHELD_NAME))
    except FileNotFoundError:
        return set()
