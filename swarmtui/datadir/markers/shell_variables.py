"""Keeps the PATH and VIRTUAL_ENV of the last `up`, which determine the program that a task's command runs.

`up` writes them to the cluster's directory, and each task reads them when it starts. They are not replicated. All other
shell variables come from the `up` that started the cluster.

Variables that are the source of a secret are withheld from tasks. Each is recorded as an empty file in `withheld/`.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

NAMES = ("PATH", "VIRTUAL_ENV")
FILE_NAME = "shell.json"
WITHHELD_NAME = "withheld"
FILE_BYTES_MAX = 1024 * 1024
_WORD = re.compile(r"[\w.+-]+")


def save_shell_variables(directory: Path, environment: Mapping[str, str]) -> None:
    """Save the variables in the cluster's `directory`. Raises OSError."""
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


def record_withheld_names(directory: Path, names: Iterable[str]) -> None:
    """Keep future tasks from inheriting these variables from the shell or `.env`. Raises OSError."""
    for name in filter(_WORD.fullmatch, set(names) - withheld_names(directory)):
        (directory / WITHHELD_NAME).mkdir(mode=0o700, exist_ok=True)
        (directory / WITHHELD_NAME / name).touch(mode=0o600)


def withheld_names(directory: Path) -> set[str]:
    """Return the names of the withheld variables. Raises OSError."""
    try:
        return set(os.listdir(directory / WITHHELD_NAME))
    except FileNotFoundError:
        return set()
