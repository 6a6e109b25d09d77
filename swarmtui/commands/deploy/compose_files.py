"""Reads `COMPOSE_FILE` from the shell or from the `.env` next to the default file. It applies when there is no -f
and no cluster.toml."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from swarmtui.commands.deploy.cluster_files import named_files, trusted_file
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.machine import CLUSTER_FILE
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file

VARIABLE, SEPARATOR = "COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR"


def compose_files(found: Path | None, start: Path, shell: Mapping[str, str]) -> tuple[Path, ...]:
    """None if nothing says so. `found`: the file that would be taken."""
    if found is not None and found.name == CLUSTER_FILE:
        return ()
    base, variables = start, shell
    if not shell.get(VARIABLE):
        base = found.parent if found is not None else start
        variables = _env_of(base / ".env", shell)
    names = variables.get(VARIABLE, "").split(variables.get(SEPARATOR) or os.pathsep)
    try:
        paths = named_files([name.strip() for name in names], base)
    except CommandFailed as error:
        raise CommandFailed(f"{VARIABLE}: {error}") from None
    return tuple(path for path in paths if trusted_file(path, start))


def _env_of(path: Path, shell: Mapping[str, str]) -> Mapping[str, str]:
    """Of a file that is the user's own: it was only found."""
    try:
        if path.stat().st_uid not in (os.getuid(), 0):
            return {}
        return read_env_file(decode_text(read_user_file(path)), shell).variables
    except OSError:
        return {}
