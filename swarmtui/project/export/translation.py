"""Holds what the translation of one project needs, and gathers what it finds."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from typing import Any

import attrs

from swarmtui.parsing.located import Written
from swarmtui.parsing.tables import Problems, refusal_at
from swarmtui.project.compose.secrets import ValueSource
from swarmtui.project.compose.service import Surroundings
from swarmtui.project.export.conversions import Conversion
from swarmtui.project.export.docker_readings import fill_variables
from swarmtui.project.export.earlier_readings import EarlierReading, Path
from swarmtui.project.export.mounts import is_host_path
from swarmtui.project.loader import ProjectReader, is_yaml


@attrs.frozen
class Shell:
    """What `docker stack deploy` would see: no variables of `.env`, and the project's directory with its symbolic links."""

    variables: Mapping[str, str] = attrs.field(repr=False)
    directory: str


@attrs.define
class ComparingReader(ProjectReader):
    """`unlike_docker` has the values that Docker would fill with other variables, each with its key."""

    shell: Mapping[str, str] = attrs.field(factory=dict, kw_only=True, repr=False)
    unlike_docker: list[tuple[str, Written]] = attrs.field(factory=list, init=False)

    def filled_text(self, one: Written, key: str, environment: Mapping[str, str]) -> Written:
        filled = super().filled_text(one, key, environment)
        if filled is not one and "$" in one.value and is_yaml(one.source.name):
            is_octal_mode = key.endswith(".mode") and filled.value.startswith("0")  # Docker reads it as decimal
            if is_octal_mode or filled.value != fill_variables(one.value, self.shell):
                is_entry = key.endswith(".environment")
                self.unlike_docker.append((f"{key}.{one.value.partition('=')[0]}" if is_entry else key, one))
        return filled


@attrs.frozen
class Translation:
    """`directory` is the project's. `awaited` names the services that others wait for to complete, and `secret_variables` the
    variables that hold a secret. The other lists become those of `SwarmFile`."""

    reader: ProjectReader
    problems: Problems
    surroundings: Surroundings
    directory: str
    shell: Shell
    awaited: Collection[str]
    secret_variables: Collection[str]
    to_deploy: bool
    sources: list[ValueSource] = attrs.field(factory=list, init=False)
    notes: list[str] = attrs.field(factory=list, init=False)
    conversions: list[Conversion] = attrs.field(factory=list, init=False)
    earlier: list[EarlierReading] = attrs.field(factory=list, init=False)
    ignored_restrictions: list[tuple[str, str]] = attrs.field(factory=list, init=False)

    def path(self, text: str, place: Written) -> str:
        """A file of this machine. It is absolute, so that the printed file may be saved anywhere. Raises InvalidClusterFile."""
        text = os.path.expanduser(_without_nul(text, place))
        return os.path.normpath(os.path.join(self.directory, place.source.directory, text))

    def bind_source(self, text: str, place: Written) -> str:
        """As in Docker, only a relative path is normalized."""
        text = os.path.expanduser(_without_nul(text, place))
        if is_host_path(text) and not text.startswith((".", "~")):
            return text
        return os.path.normpath(os.path.join(self.shell.directory, place.source.directory, text))

    def remember(self, path: Path, value: Any, earlier: Any) -> None:
        if value != earlier:
            self.earlier.append(EarlierReading(path, earlier))

    def choose(self, path: Path, dockers: Any, as_written: Any, advice: str) -> Any:
        """Returns Docker's reading for a deploy, which can keep the other one for a running service. An export cannot."""
        if not self.to_deploy or dockers == as_written:
            return as_written
        self.remember(path, dockers, as_written)
        self.notes.append(f"{'.'.join(map(str, path)).removeprefix('services.')}: {advice}")
        return dockers


def _without_nul(path: str, place: Written) -> str:
    if "\0" in path:
        raise refusal_at(place, "", "a path must not contain a NUL character")
    return path
