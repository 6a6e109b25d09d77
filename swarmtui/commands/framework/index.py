"""A precomputed index of the commands, so that help, usage errors and completion need not import them.

`index.json` is written from the registry, together with the manual's page: `python -m tests.system.docs.commands_page`.
"""

import json
import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from swarmtui.commands.framework.command import Command

FILE = os.path.join(os.path.dirname(__file__), "index.json")

USE_DOCKER_COMMAND = ""
"""A value in `Command.foreign` for an option that the docker command supports. The parser advises using that."""


class IndexedParameter(NamedTuple):
    """The fields of a `command.Parameter` that parsing and help need."""

    name: str
    help: str = ""
    flags: tuple[str, ...] = ()
    is_flag: bool = False
    metavar: str = ""
    default: Any = None
    required: bool = True
    repeated: bool = False
    rest: bool = False
    bare: bool = False
    is_bytes: bool = False
    completes: str = ""
    has_reader: bool = False  # whether the parameter has a `reader`, which JSON cannot hold


class IndexedCommand(NamedTuple):
    """The fields of a `command.Command` that parsing and help need."""

    name: tuple[str, ...]
    summary: str
    detail: str = ""
    parameters: tuple[IndexedParameter, ...] = ()
    risk: str = "read"
    undo: str = ""
    examples: tuple[str, ...] = ()
    foreign: Mapping[str, str] = frozendict()

    @property
    def words(self) -> str:
        return " ".join(self.name)


FORMAT = IndexedParameter(
    "format", "table, json, plain or a template such as {{.ID}}", ("--format",), metavar="table|json|plain|TEMPLATE"
)
COMMON = (
    IndexedParameter("cluster", "Cluster name or directory", ("--cluster",), metavar="NAME|DIR", completes="cluster"),
    FORMAT,
    IndexedParameter("help", "Show this help", ("-h", "--help"), is_flag=True, default=False),
)


def common_options(command: IndexedCommand | Command) -> list[IndexedParameter]:
    """Return the options common to all commands, except those whose flags this command defines itself."""
    command_flags = {*parameter.flags for parameter in command.parameters}
    return [parameter for parameter in COMMON if not command_flags & set(parameter.flags)]


def render_index(commands: Mapping[tuple[str, ...], Command], groups: Mapping[str, str]) -> str:
    """Return the text of `index.json`, with one line for each command."""
    lines = [
        json.dumps(_non_default_fields(IndexedCommand, command), ensure_ascii=False) for command in commands.values()
    ]
    return f'{{"groups": {json.dumps(groups)}, "commands": [\n' + ",\n".join(lines) + "\n]}\n"


def _non_default_fields(kind: type[IndexedCommand | IndexedParameter], entry: Any) -> dict[str, Any]:
    """Return the fields of a `Command` or `Parameter` that `kind` lists, except those with the default value."""
    values = {name: getattr(entry, name) for name in kind._fields if name != "has_reader"}
    if kind is IndexedCommand:
        values["parameters"] = [_non_default_fields(IndexedParameter, parameter) for parameter in entry.parameters]
        values["foreign"] = dict(entry.foreign)
    elif entry.reader is not None:
        values["has_reader"] = True
    return {name: value for name, value in values.items() if value not in (kind._field_defaults.get(name), [])}


def _load_index() -> tuple[dict[str, str], dict[tuple[str, ...], IndexedCommand]]:
    with open(FILE, encoding="utf-8") as file:
        index = json.load(file)
    entries = [_parse_command(**fields) for fields in index["commands"]]
    return index["groups"], {entry.name: entry for entry in entries}


def _parse_command(name: list[str], parameters: list[dict[str, Any]] | None = None, **fields: Any) -> IndexedCommand:
    indexed_parameters = tuple(
        IndexedParameter(**{**parameter, "flags": tuple(parameter.get("flags", ()))}) for parameter in parameters or ()
    )
    fields["examples"] = tuple(fields.get("examples", ()))
    return IndexedCommand(tuple(name), parameters=indexed_parameters, **fields)


GROUPS, INDEX = _load_index()
"""The summary of each command group, and every command by name, in the order of `--help`."""
