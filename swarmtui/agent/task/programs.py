"""Tells which program a task's command runs, and whether another PATH changes that."""

import os
import re
import shutil
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import filterfalse
from pathlib import Path

from swarmtui.agent.task.shell_lines import index_of_shell_line
from swarmtui.objects.specs import ServiceSpec

_PYTHON = re.compile(r"python(3(\.\d+)?)?")
_WORD_OR_PATH = re.compile(r"[\w.+/-]+")
_ENV_LINE = re.compile(rb"#!\s*\S*/env\s+(?:-\S+\s+|\w+=\S*\s+)*([\w.+-]+)")
_YARN_1_WRAPPERS = re.compile(r".*/yarn--\d+-[\d.]+")
FIRST_LINE_BYTES_MAX = 256


def lasting_path(variables: Mapping[str, str]) -> str:
    """Return PATH without what differs between two terminals that run the same programs.

    fnm gives each terminal its own link to one installation. Yarn gives each command its own directory of wrappers.
    Only directories are resolved: the Pythons of all virtual environments are links to one file.
    """

    def is_wrappers(directory: str) -> bool:
        return directory == variables.get("BERRY_BIN_FOLDER") or bool(_YARN_1_WRAPPERS.fullmatch(directory))

    directories = filterfalse(is_wrappers, variables.get("PATH", os.defpath).split(os.pathsep))
    return os.pathsep.join(os.path.realpath(path) if os.path.isabs(path) else path for path in directories)


def runs_swarmtui_module(args: Sequence[str]) -> bool:
    """Whether the command is `python -m swarmtui...`, which always runs under the node's own interpreter.

    The `python` in PATH may lack swarmtui, or have another module of that name.
    """
    is_python = bool(args) and bool(_PYTHON.fullmatch(args[0])) and list(args[1:2]) == ["-m"]
    return is_python and len(args) > 2 and (args[2] == "swarmtui" or args[2].startswith("swarmtui."))


def find_changed_programs(
    services: Mapping[str, ServiceSpec], base: Path, old_path: str, new_path: str
) -> dict[str, str]:
    """Map each service to its new program, if changing PATH from `old_path` to `new_path` changes what it runs.

    `base` is the project's directory.
    """
    programs = {}
    for name, spec in services.items():
        container = spec.task_template.container_spec
        if spec.task_template.is_container or any(entry.startswith("PATH=") for entry in container.env):
            continue
        if program := changed_program(container.args, base / container.dir, old_path, new_path):
            programs[name] = program
    return programs


def changed_program(args: Sequence[str], directory: Path, old_path: str, new_path: str) -> str:
    """Check whether the command runs a different program under the new PATH. Return that program's path, or ""."""
    for name in program_names(args, directory, new_path):
        new_program = shutil.which(name, path=new_path)
        if new_program is not None and new_program != shutil.which(name, path=old_path):
            return new_program
    return ""


def program_names(args: Sequence[str], directory: Path, path: str) -> Iterator[str]:
    """Yield the names that a command in this directory may look up in PATH.

    For `sh -c`, that is every word of the line. A script that begins with `#!/usr/bin/env X` also looks up X.
    """
    if not args or runs_swarmtui_module(args):
        return
    words = [args[0]]
    if (line_index := index_of_shell_line(args)) is not None:
        words += _WORD_OR_PATH.findall(args[line_index])
    for word in words:
        if os.sep not in word:
            yield word
        program = shutil.which(os.path.join(directory, word) if os.sep in word else word, path=path)
        if program is not None and (interpreter := _interpreter_from_env(program)):
            yield interpreter


def _interpreter_from_env(program: str) -> str:
    if not os.path.isfile(program):  # reading a pipe or a device might never end
        return ""
    with suppress(OSError), open(program, "rb") as file:
        if found := _ENV_LINE.match(file.readline(FIRST_LINE_BYTES_MAX)):
            return found[1].decode()
    return ""
