"""Describes where and how a command was invoked."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
from msgspec import Struct

if TYPE_CHECKING:
    pass


DUMB_TERMINALS = ("dumb", "unknown")  # values of TERM for terminals without cursor movement


class DockerTarget(Struct, frozen=True):
    """The options `--docker CONTEXT` and `--write`. `context` may have several names, separated by commas."""

    context: str
    may_write: bool = False


class ProjectOptions(Struct, frozen=True):
    """The options that select a project: -f, -p, --project-directory, --env-file and --profile."""

    files: tuple[str, ...] = ()
    name: str = ""
    directory: str = ""
    env_files: tuple[str, ...] = ()
    profiles: tuple[str, ...] = ()

    @property
    def paths(self) -> tuple[str, ...]:
        """The files given with -f, or else the project directory to search for default files."""
        if self.files:
            return self.files
        return (self.directory,) if self.directory else ()


DELETED_DIRECTORY = Path(os.devnull) / "deleted-directory"  # stands in for a working directory that no longer exists


@attrs.frozen
class Place:
    """Where and how a command was invoked: its working directory, environment, input, terminal and global options."""

    selector: str | None  # the value of --cluster
    working_directory: Path
    environment: Mapping[str, str]
    is_terminal: bool = False
    docker: DockerTarget | None = None  # set if --docker is given
    project: ProjectOptions = ProjectOptions()
    read_input: Callable[[int], bytes] = lambda limit: b""  # reads at most `limit` bytes of standard input

    @property
    def can_show_console(self) -> bool:
        """Whether this is a terminal with cursor movement, unlike, for example, an editor's shell window."""
        return self.is_terminal and self.environment.get("TERM", "").lower() not in DUMB_TERMINALS
