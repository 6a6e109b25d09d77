"""Reads a project's variables from env files, by Compose's rules.

`--env-file`, or else COMPOSE_ENV_FILES, replaces the project's `.env`, and COMPOSE_DISABLE_ENV_FILE turns it off.
The `.env` of the working directory is read before the project's, and overrides it.
"""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import UnfilledPipe, read_user_file
from swarmtui.project.file_text import is_yaml

ENV_FILES = "COMPOSE_ENV_FILES"
DISABLE_ENV_FILE = "COMPOSE_DISABLE_ENV_FILE"
_TRUE = ("1", "t", "true")
_FALSE = ("", "0", "f", "false")


class EnvFiles(Struct, frozen=True):
    """The env files of a command. `names` are the arguments of --env-file, relative to `start`."""

    names: Sequence[str]
    start: Path
    shell: Mapping[str, str]
    outer: Sequence[Path] = ()  # the directories whose `.env` is read before the project's

    def variables_replacing_dot_env(self, *, is_compose: bool) -> dict[str, str] | None:
        """Return the variables that replace those of `.env`, or None if `.env` applies. Raises CommandFailed.

        The COMPOSE_* variables may be exported for other projects, so they do not affect a cluster.toml or a Procfile.
        """
        if self.names:
            return self._read_files(self.names, "--env-file")
        if not is_compose:
            return None
        if self._names_from_environment:
            return self._read_files(self._names_from_environment, f"{ENV_FILES} file")
        disable = self.shell.get(DISABLE_ENV_FILE, "")
        if disable.lower() not in (*_TRUE, *_FALSE):
            raise CommandFailed(f"{DISABLE_ENV_FILE} must be true or false, not {disable!r}")
        return {} if disable.lower() in _TRUE else None

    def project_variables(self, first_file: Path) -> dict[str, str]:
        """Return the variables of these env files, or else of the `.env` beside a project's first file."""
        variables = self.variables_replacing_dot_env(is_compose=is_yaml(first_file.name))
        return self.read_dot_envs(first_file.parent)[0] if variables is None else variables

    def read_dot_envs(self, project: Path) -> tuple[dict[str, str], list[str]]:
        """Return the variables of the `.env` files in the `outer` directories and in `project`, and warnings.

        A file may refer to the variables of earlier files. If several files set a variable, the first one decides.
        """
        variables: dict[str, str] = {}
        notes = []
        for directory in (*self.outer, project):
            file_variables, warnings = read_dot_env(directory, {**variables, **self.shell})
            variables = file_variables | variables
            notes += warnings
        return variables, notes

    def paths(self, *, is_compose: bool) -> list[Path]:
        """Return the env files that replace `.env`."""
        names = self.names
        if not names and is_compose:
            names = self._names_from_environment
        return [self.start / os.path.expanduser(name) for name in names]

    @property
    def _names_from_environment(self) -> list[str]:
        return [name for name in self.shell.get(ENV_FILES, "").split(",") if name]

    def _read_files(self, names: Sequence[str], source: str) -> dict[str, str]:
        variables: dict[str, str] = {}
        for name in names:
            try:
                text = decode_text(read_user_file(self.start / os.path.expanduser(name)))
            except OSError as error:
                raise CommandFailed(f"cannot read {source} {name}: {error.strerror or error}") from None
            parsed = read_env_file(text, self.shell, variables)
            if parsed.faults:
                raise CommandFailed(f"{source} {name}: {parsed.faults[0]}")
            variables |= parsed.variables
        return variables


def read_dot_env(directory: Path, shell: Mapping[str, str]) -> tuple[dict[str, str], list[str]]:
    """Return the variables of a directory's `.env`, and warnings.

    The user did not name this file, so only a pipe that was awaited in vain raises CommandFailed.
    """
    env = directory / ".env"
    try:
        parsed = read_env_file(decode_text(read_user_file(env)), shell)
    except FileNotFoundError, IsADirectoryError:  # a virtual environment is often named .env
        return {}, []
    except UnfilledPipe as error:
        raise unfilled_pipe_error(env, error) from None
    except OSError as error:
        return {}, [f"cannot read {env}: {error.strerror}"]
    faults = [f"{env}: {fault}; ignored" for fault in parsed.faults]
    return parsed.variables, faults + [f"{env}: {note}" for note in parsed.notes]


def unfilled_pipe_error(pipe: Path, error: UnfilledPipe) -> CommandFailed:
    return CommandFailed(f"cannot read {pipe}: {error.strerror}; check the program that fills it")
