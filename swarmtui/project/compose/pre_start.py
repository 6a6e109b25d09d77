"""Parses a container's `pre_start` steps.

A step that cannot be applied as it is written is no error, because Compose keeps adding keys to steps. None of the
service's steps run then, since the later ones may rely on it.
"""

from typing import Any

from swarmtui.objects.specs import Hook
from swarmtui.parsing.command_text import read_container_argv
from swarmtui.parsing.tables import FileTable, Problems, as_entries, as_pairs
from swarmtui.project.compose.engine_values import as_list, read_text

_KEYS = ("command", "environment", "image", "per_replica", "privileged", "user", "working_dir")


class UnusableSteps(Exception):
    """The message names the keys that cannot be applied, and says why."""


def read_steps(value: object) -> tuple[Hook, ...]:
    """Parse the value of `pre_start`. Raises UnusableSteps."""
    problems = Problems()
    steps = []
    for position, item in enumerate(as_list(value)):
        with problems.collecting():
            other_keys = {key.lower(): "" for key in item} if isinstance(item, dict) else {}
            table = FileTable(item, f"pre_start[{position}]", _KEYS, problems, rejected=other_keys)
            steps.append(_read_step(table))
    if problems.errors:
        raise UnusableSteps("; ".join(map(str, problems.first_per_key())))
    return tuple(steps)


def why_unusable(value: object) -> str:
    try:
        read_steps(value)
    except UnusableSteps as error:
        return str(error)
    return ""


def _read_step(table: FileTable) -> Hook:
    if table.flag("per_replica", False):
        table.refuse("per_replica", "only false is supported")
    return Hook(
        command=table.read("command", read_container_argv, ()),
        image=table.text("image", ""),
        user=table.read("user", read_text, ""),
        privileged=table.flag("privileged", False),
        dir=table.text("working_dir", ""),
        env=table.read("environment", _read_variables, ()),
    )


def _read_variables(value: Any) -> tuple[str, ...]:
    """As in Compose, a name without a value has no effect: it is neither taken from the shell nor unset."""
    if not isinstance(value, list):
        return tuple(f"{name}={text}" for name, text in as_pairs(value).items())
    return tuple(entry for entry in as_entries(value) if "=" in entry)
