"""The text of a project file. This module has few imports, so that a command can read a project's name quickly."""

from msgspec import Struct


class FileText(Struct, frozen=True):
    """A project file. `name` is its path relative to the project's directory."""

    name: str
    text: str


def is_yaml(name: str) -> bool:
    return name.lower().endswith((".yaml", ".yml"))
