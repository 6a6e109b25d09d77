"""Warns if `run` starts another program than this shell would, because it keeps the PATH of the latest `up`."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path

from swarmtui.agent.task.environment import with_interpreter_directory
from swarmtui.agent.task.programs import changed_program
from swarmtui.datadir.markers.shell_variables import with_saved_shell
from swarmtui.objects.programs import main_program
from swarmtui.objects.specs import ServiceSpec


def kept_path_note(directory: Path, service: ServiceSpec, command: Sequence[str], shell: Mapping[str, str]) -> str:
    """Return the warning, or "". `directory` is the project's `.swarmtui/`, and `command` replaces the service's."""
    program = main_program(service.task_template.container_spec)
    if "PATH" in program.variables:
        return ""
    kept_path = with_interpreter_directory(with_saved_shell(directory, shell).get("PATH", os.defpath))
    program_of_shell = changed_program(command or program.words, kept_path, shell.get("PATH", os.defpath))
    if not program_of_shell:
        return ""
    problem = f"run keeps the PATH of the latest up, and so does not run this shell's {program_of_shell}"
    return f"{problem}; to apply this shell's PATH, first run: swarmtui up -d"
