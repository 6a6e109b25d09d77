"""Records what a process has inherited from the shell and `.env`, so that `up` can tell which variables differ.

The record is in the task's directory. It has only digests of the values, except for PATH.
"""

import hmac
import os
import re
from collections.abc import Collection, Mapping
from pathlib import Path

import attrs

from swarmtui.agent.task.programs import lasting_path
from swarmtui.datadir.markers.marker import json_marker
from swarmtui.objects.session_variables import is_session_variable

FILE_NAME = "inherited.json"
_END_OF_BASE64 = re.compile(r"(?=.*[a-z])([A-Za-z0-9]{4})*[A-Za-z0-9]{2}([A-Za-z0-9]=|==)")


@attrs.frozen
class Inherited:
    """What a process gets from the shell and `.env`."""

    variables: Mapping[str, str] = attrs.field(factory=dict, repr=False)
    names_in_file: Collection[str] = ()  # those that `.env` sets
    warnings: tuple[str, ...] = ()  # about that file


@attrs.frozen
class InheritanceRecord:
    path: str  # see `lasting_path`
    digests: Mapping[str, str]  # of the values, by the variable's name
    names_in_file: Collection[str]
    replaced_names: Collection[str]  # swarmtui or the service sets these, so their inherited values do not matter
    private_names: Collection[str]  # no message may show these

    @classmethod
    def of(cls, inherited: Inherited, task_id: str, replaced_names: Collection[str] = ()) -> InheritanceRecord:
        variables = inherited.variables
        return cls(
            path=lasting_path(variables),
            digests={name: _digest(value, task_id) for name, value in variables.items()},
            names_in_file=sorted(inherited.names_in_file),
            replaced_names=sorted(replaced_names),
            private_names=[name for name, value in variables.items() if is_end_of_base64(name, value)],
        )


def _digest(value: str, task_id: str) -> str:
    return hmac.digest(task_id.encode(), os.fsencode(value), "sha256").hex()


def is_end_of_base64(name: str, value: str) -> bool:
    """The last line of a wrapped base64 value ends in "=", so it is parsed as a variable. Its name may be a secret."""
    return _END_OF_BASE64.fullmatch(f"{name}={value}") is not None


def changed_names(old: InheritanceRecord, new: InheritanceRecord) -> set[str]:
    """Name the variables for which a process must restart. A session's variable counts only if `.env` sets it."""
    names = {*old.digests, *new.digests}.difference(old.replaced_names)
    changed = (name for name in names if old.digests.get(name) != new.digests.get(name))
    in_file = {*old.names_in_file, *new.names_in_file}
    return {name for name in changed if name in in_file or not is_session_variable(name)}


def write_record(task_directory: Path, record: InheritanceRecord) -> None:
    """Raises OSError."""
    json_marker(task_directory / FILE_NAME).write(attrs.asdict(record), durable=False)


def read_record(task_directory: Path) -> InheritanceRecord | None:
    fields = json_marker(task_directory / FILE_NAME).read()
    if isinstance(fields, dict) and fields.keys() == attrs.fields_dict(InheritanceRecord).keys():
        return InheritanceRecord(**fields)
    return None
