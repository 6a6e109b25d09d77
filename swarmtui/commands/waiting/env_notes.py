"""Finds services whose tasks still run with values from before `.env` changed.

`.env` is read when a task starts, and changing it restarts nothing. The values are compared with the environment of the
task's process, so rewriting the file with the same values causes no warning.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

import psutil

from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, PortTable
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.platforms.psutil_errors import UNREADABLE

NAMES_SHOWN_MAX = 5
_SET_BY_AGENT = ("PATH", "PYTHONUNBUFFERED", "PORT")  # the agent sets or extends these itself
_END_OF_BASE64 = re.compile(r"(?=.*[a-z])([A-Za-z0-9]{4})*[A-Za-z0-9]{2}([A-Za-z0-9]=|==)")


def outdated_env_notes(
    path: Path,
    services: Iterable[Service],
    tasks: Mapping[str, Iterable[Task]],
    withheld: Collection[str] = (),
    moved_ports: PortTable = NO_MOVED_PORTS,
) -> list[str]:
    """Return one warning for the services that run with values that differ from the env file at `path`, if any.

    Warnings name only the variables, because values may be secret. `tasks` is keyed by service ID. The `withheld`
    variables are never passed to tasks.
    """
    if not path.is_file():  # a pipe has no stable content to compare
        return []
    try:
        changed_at = max(path.stat().st_mtime, path.stat().st_ctime)
        text = decode_text(read_user_file(path))
    except OSError:
        return []
    defined_names = read_env_file(text).variables.keys()
    outdated: set[str] = set()
    variables: set[str] = set()
    for service in services:
        if not reads_dot_env(service.spec):
            continue
        overridden = {entry.partition("=")[0] for entry in service.spec.task_template.container_spec.env}
        names: set[str] = set()
        for task in tasks[service.id]:
            may_be_outdated = task.status.timestamp < changed_at or moved_ports.changes  # the table may have grown
            if task.status.state is TaskState.RUNNING and may_be_outdated:
                names |= _changed_variables(text, defined_names, task, moved_ports).difference(overridden, withheld)
        if names:
            outdated.add(service.name)
            variables |= names
    return [_describe_outdated(sorted(outdated), sorted(variables), path)] if outdated else []


def _describe_outdated(services: list[str], variables: list[str], path: Path) -> str:
    shown_names = variables[:NAMES_SHOWN_MAX]
    if len(variables) > NAMES_SHOWN_MAX:
        shown_names.append("…")
    verb = "is" if len(services) == 1 else "are"
    problem = f"{', '.join(services)} {verb} running with outdated values from {path.name} ({', '.join(shown_names)})"
    return f"{problem}; apply the new ones with: swarmtui restart {' '.join(services)}"


def _changed_variables(env_text: str, defined_names: Collection[str], task: Task, moved_ports: PortTable) -> set[str]:
    """Return the env file's variables that are missing or different in the process, as far as it can be inspected."""
    try:
        process_env = psutil.Process(task.status.pid).environ()
    except UNREADABLE:
        return set()
    if "SWARMTUI_SERVICE" not in process_env:  # the process has overwritten its environment, or the PID was reused
        return set()
    shell = {name: value for name, value in process_env.items() if name not in defined_names}
    file_values = moved_ports.with_new_variables(task.spec, read_env_file(env_text, shell).variables)
    # The last line of a wrapped base64 value ends in "=", so it is parsed as a variable. The warning must not name that
    # variable, because its name is a piece of the value, which may be a secret.
    file_values = {
        name: value for name, value in file_values.items() if not _END_OF_BASE64.fullmatch(f"{name}={value}")
    }
    changed = (name for name, value in file_values.items() if process_env.get(name) != value)
    return {name for name in changed if not name.startswith("SWARMTUI_") and name not in _SET_BY_AGENT}
