"""Finds project files, by name or by searching upward, and checks that they can be trusted.

A project's commands run as the user who runs `up`, so a file found by searching must belong to that user or to root. A
file in the current directory may have any owner, as in a container with a mounted project, unless the directory is
world-writable. A file named with -f is always trusted.
"""

import os
import re
import shlex
import stat
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.selection.links import entered_path
from swarmtui.commands.workspace.selection.variables import EnvFiles, read_dot_env
from swarmtui.datadir.directory_identity import user_name
from swarmtui.datadir.layout import CLUSTER_FILE_NAME
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import DESCRIPTOR_PATH, read_user_file

COMPOSE_FILES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
PROJECT_FILES = (CLUSTER_FILE_NAME, *COMPOSE_FILES, "Procfile", "Procfile.dev")  # in order of precedence
OVERRIDE_FILES = (
    "compose.override.yaml",
    "compose.override.yml",
    "docker-compose.override.yaml",
    "docker-compose.override.yml",
)
STANDARD_INPUT = "-"
PIPED_NAME = "(standard input).yaml"  # the file name used for a project read from standard input
_PLACEHOLDER = re.compile(r"\((standard input|pipe \d+)\)\.yaml")
COMPOSE_FILE = "COMPOSE_FILE"
SEPARATOR = "COMPOSE_PATH_SEPARATOR"
NO_PROJECT = f"no {CLUSTER_FILE_NAME}, Compose file or Procfile in this directory or its parents"


class FoundFiles(Struct, frozen=True):
    """The files found by a search, before their owners are checked. `is_listed` is true if COMPOSE_FILE named them."""

    paths: tuple[Path, ...]
    is_listed: bool = False
    listed_in: Path | None = None  # the directory whose `.env` sets COMPOSE_FILE; None if the shell or --env-file does

    @property
    def base(self) -> Path:
        return self.paths[0].parent

    @property
    def is_compose(self) -> bool:
        return self.is_listed or self.paths[0].name in COMPOSE_FILES

    def trusted_paths(self, start: Path) -> tuple[Path, ...]:
        """Return the files to read, including the override file. Raises CommandFailed if one has an untrusted owner."""
        for path in self.paths:
            _check_owner(path, start)
        return self.paths if self.is_listed or len(self.paths) > 1 else with_override(self.paths[0])


def named_files(names: Sequence[str], start: Path, piped_in: Path | None = None) -> tuple[Path, ...]:
    """Resolve the arguments of -f. A directory means its default files.

    A pipe is in no directory, so it becomes a placeholder path in the directory `piped_in`.
    """
    paths: list[Path] = []
    pipes = _pipe_placeholders(names, piped_in) if piped_in else {}
    for name in filter(None, names):
        if name == STANDARD_INPUT:
            paths.append((piped_in or start.resolve()) / PIPED_NAME)
        elif name in pipes:
            paths.append(pipes[name])
        else:
            path = locate_file(name, start)
            if not os.path.isdir(path):
                paths.append(path)
            elif project_file := project_file_in(path):
                paths += with_override(project_file)
            else:
                raise CommandFailed(f"no {CLUSTER_FILE_NAME}, Compose file or Procfile in {name}")
    return tuple(paths)


def is_pipe(name: str) -> bool:
    """Whether this argument of -f is `-` or `<(…)`, which is in no directory."""
    return name == STANDARD_INPUT or DESCRIPTOR_PATH.fullmatch(name) is not None


def _pipe_placeholders(names: Sequence[str], base: Path) -> dict[str, Path]:
    """Name each `-f <(…)` by its position, because the next command may get another descriptor for it."""
    pipes = filter(DESCRIPTOR_PATH.fullmatch, names)
    return {name: base / f"(pipe {number}).yaml" for number, name in enumerate(pipes, 1)}


def read_pipes(names: Sequence[str], base: Path) -> dict[Path, str]:
    """Return the text of each `-f <(…)`, by its placeholder path. Raises CommandFailed."""
    texts = {}
    for name, placeholder in _pipe_placeholders(names, base).items():
        try:
            data = read_user_file(Path(name))
        except OSError as error:
            raise CommandFailed(f"cannot read {name}: {error.strerror}") from None
        if not data.strip():
            raise CommandFailed(f"{name} is empty; the command that writes it may have failed")
        texts[placeholder] = decode_text(data)
    return texts


def locate_file(name: str, start: Path) -> Path:
    """Return the absolute path of an existing file or directory.

    As in Compose, a link to a file belongs to the link's directory. Links to directories are resolved.
    """
    path = entered_path(name, start)
    if not os.path.exists(path):
        raise CommandFailed(f"no such file: {name}")
    return path.resolve() if path.is_dir() else path.parent.resolve() / path.name


def with_override(path: Path) -> tuple[Path, ...]:
    """Return the path and, for a Compose file with a default name, its override file if there is one."""
    override = _first_existing(path.parent, OVERRIDE_FILES) if path.name in COMPOSE_FILES else None
    if override is None:
        return (path,)
    if override.stat().st_uid not in (os.getuid(), 0, path.stat().st_uid):
        raise _foreign_file_error(override, f"-f {shlex.quote(str(path))} -f {shlex.quote(str(override))}")
    return (path, override)


def project_file_in(base: Path) -> Path | None:
    return _first_existing(base, PROJECT_FILES)


def walk_upward(start: Path, stop_before: Path | None = None) -> Iterator[Path]:
    """Yield `start` and its parents, up to but excluding the directory `stop_before`."""
    for base in (start, *start.parents):
        if base == stop_before:
            return
        yield base


def find_project_files(directories: Sequence[Path], env_files: EnvFiles) -> FoundFiles | None:
    """Return the default files of the first directory that has any, or the files that COMPOSE_FILE names.

    A cluster.toml takes precedence over COMPOSE_FILE. Raises CommandFailed if a named file or env file is missing.
    """
    project_file = next(filter(None, map(project_file_in, directories)), None)
    if project_file is None or project_file.name != CLUSTER_FILE_NAME:
        is_compose = project_file is None or project_file.name in COMPOSE_FILES
        replacing_variables = env_files.variables_replacing_dot_env(is_compose=is_compose)
        if listed := _files_from_variable({**(replacing_variables or {}), **env_files.shell}, env_files.start):
            return listed
        if replacing_variables is None:
            for base in directories:
                if listed := _files_from_variable(trusted_dot_env(base, env_files.shell), base):
                    return FoundFiles(listed.paths, is_listed=True, listed_in=base)
                if project_file is not None and base == project_file.parent:
                    break
    return FoundFiles((project_file,)) if project_file else None


def _files_from_variable(variables: Mapping[str, str], base: Path) -> FoundFiles | None:
    """Return the files that COMPOSE_FILE in `variables` names relative to `base`, or None if it names none."""
    names = variables.get(COMPOSE_FILE, "").split(variables.get(SEPARATOR) or os.pathsep)
    try:
        paths = named_files([name.strip() for name in names], base)
    except CommandFailed as error:
        raise CommandFailed(f"{COMPOSE_FILE}: {error}") from None
    return FoundFiles(paths, is_listed=True) if paths else None


def trusted_dot_env(base: Path, shell: Mapping[str, str]) -> Mapping[str, str]:
    """Read `.env` only if it belongs to this user or root, because another user must not choose the project files."""
    try:
        status = (base / ".env").stat()
    except OSError:
        return {}
    if stat.S_ISREG(status.st_mode) and status.st_uid in (os.getuid(), 0):
        return read_dot_env(base, shell)[0]
    return {}


def _first_existing(base: Path, names: Sequence[str]) -> Path | None:
    for name in names:
        path = base / name
        if os.path.exists(path) and not os.path.isdir(path):
            return path
    return None


def _check_owner(path: Path, start: Path) -> None:
    """Raise CommandFailed unless the file is trusted, by the module's rule. `start` is the current directory."""
    if _PLACEHOLDER.fullmatch(path.name) or path.stat().st_uid in (os.getuid(), 0):
        return
    if path.parent != start or path.parent.stat().st_mode & stat.S_IWOTH:
        raise _foreign_file_error(path, f"-f {shlex.quote(str(path))}")


def _foreign_file_error(path: Path, up_arguments: str) -> CommandFailed:
    owner = user_name(path.stat().st_uid)
    return CommandFailed(
        f"{path} belongs to {owner}, and its commands would run as you; to use it anyway: swarmtui up {up_arguments}"
    )
