"""Warns when a project's virtual environment is not activated and its services would use another Python."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

from swarmtui.objects.shell_variables import programs_changed
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import join_names

VENV_NAMES = (".venv", "venv")


def inactive_venv_note(base: Path, services: Mapping[str, ServiceSpec], shell: Mapping[str, str]) -> str:
    """Return the warning for the project in `base`, or "" if activating its environment would change no command."""
    if shell.get("VIRTUAL_ENV"):  # the user has already activated an environment
        return ""
    path = shell.get("PATH", os.defpath)
    for name in VENV_NAMES:
        programs = os.path.realpath(base / name / "bin")
        if programs in map(os.path.realpath, path.split(os.pathsep)):
            return ""
        # Tasks fall back to swarmtui's own environment, which may be this one.
        fallback = os.path.realpath(os.path.dirname(sys.executable))
        if affected := programs_changed(services, f"{path}:{fallback}", f"{programs}:{path}"):
            return (
                f"{name} is not activated, so its Python and packages are not used by {join_names(list(affected))}; "
                f"run: source {shlex.quote(os.path.join(programs, 'activate'))} && swarmtui up"
            )
    return ""
