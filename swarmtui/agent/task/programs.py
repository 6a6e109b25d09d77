"""Tells which program a task's command runs, and whether another PATH changes that."""

import os
import re
import shutil
from collections.abc import Mapping, Sequence

from swarmtui.agent.task.shell_lines import index_of_shell_line
from swarmtui.objects.specs import ServiceSpec

_PYTHON = re.compile(r"python(3(\.\d+)?)?")
_WORD_OR_PATH = re.compile(r"[\w.+/-]+")


def runs_swarmtui_module(args: Sequence[str]) -> bool:
    """Whether the command is `python -m swarmtui...`, which always runs under the node's own interpreter.

    The `python` in PATH may lack swarmtui, or have another module of that name.
    """
    is_python = bool(args) and bool(_PYTHON.fullmatch(args[0])) and list(args[1:2]) == ["-m"]
    return is_python and len(args) > 2 and (args[2] == "swarmtui" or args[2].startswith("swarmtui."))


def find_changed_programs(services: Mapping[str, ServiceSpec], old_path: str, new_path: str) -> dict[str, str]:
    """Map each service to its new program, if changing PATH from `old_path` to `new_path` changes what it runs."""
    programs = {}
    for name, spec in services.items():
        container = spec.task_template.container_spec
        if spec.task_template.is_container or any(entry.startswith("PATH=") for entry in container.env):
            continue
        if program := changed_program(container.args, old_path, new_path):
            programs[name] = program
    return programs


def changed_program(args: Sequence[str], old_path: str, new_path: str) -> str:
    """Check whether the command runs a different program under the new PATH. Return that program's path, or "".

    For `sh -c`, every word of the script that names a program is checked.
    """
    if not args or runs_swarmtui_module(args):
        return ""
    words = [args[0]]
    if (line_index := index_of_shell_line(args)) is not None:
        words += _WORD_OR_PATH.findall(args[line_index])
    for word in words:
        if os.sep in word:
            continue
        new_program = shutil.which(word, path=new_path)
        if new_program is not None and new_program != shutil.which(word, path=old_path):
            return new_program
    return ""
