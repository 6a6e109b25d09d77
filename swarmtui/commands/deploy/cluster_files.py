"""Finds the nearest project's files, checks that they can be trusted, and reads them with their variables.

Its commands run as the user who says `up`. So a file that was only found must be one's own or root's; in the directory where one
stands it may be any user's, as in a container that shares a project, unless all may write there. A user who means another
one names it with -f.
"""

from __future__ import annotations

import os
import pwd
import shlex
import stat
from collections.abc import Mapping, Sequence
from pathlib import Path

import attrs

from swarmtui.commands.deploy.source_directories import with_mounted_directories
from swarmtui.commands.deploy.source_modes import with_source_modes
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.machine.machine import CLUSTER_FILE
from swarmtui.objects.manifest import Manifest
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.tables import nearest
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.cluster_file import PROFILES, ClusterFile, InvalidClusterFile, parse_project
from swarmtui.project.compose.service import Surroundings
from swarmtui.project.loader import FileText, is_yaml
from swarmtui.project.naming import name_project
from swarmtui.project.normalize.services import ALL_PROFILES
from swarmtui.project.selection import chosen

PROJECT_FILES = (
    CLUSTER_FILE,
    "compose.yaml",
    "compose.yml",
    "docker-compose.yaml",
    "docker-compose.yml",
    "Procfile",
    "Procfile.dev",
)
"""What a project is described by; of a directory's the first that is there."""

OVERRIDE_FILES = (
    "compose.override.yaml",
    "compose.override.yml",
    "docker-compose.override.yaml",
    "docker-compose.override.yml",
)
"""What stands above a Compose file that was found, and not named."""


@attrs.frozen
class Choice:
    """What was written of the project: files, env files, profiles, and services; `alone`: without what these depend on."""

    files: tuple[str, ...] = ()
    env_files: tuple[str, ...] = ()
    profiles: tuple[str, ...] = ()
    services: tuple[str, ...] = ()
    alone: bool = False
    is_stack: bool = False
    project_name: str = ""
    awaited: str = ""  # the service of --exit-code-from, which enables its profiles as a named one does
    piped: Mapping[Path, str] = {}  # what came by standard input, under the path that stands for it


def named_files(names: Sequence[str], start: Path) -> tuple[Path, ...]:
    """The files of -f, each of which may name its directory."""
    return tuple(path for name in names if name for path in _named(name, start))


def _named(name: str, start: Path) -> tuple[Path, ...]:
    path = (start / name).expanduser().resolve()
    if path.is_dir():
        found = next((path / file for file in PROJECT_FILES if (path / file).is_file()), None)
        if found is None:
            raise CommandFailed(f"no {CLUSTER_FILE}, Compose file or Procfile in {name}")
        return with_override(found)
    if not path.exists():
        raise CommandFailed(f"no such file: {name}")
    return (path,)


def with_override(path: Path) -> tuple[Path, ...]:
    """A Compose file that was found, with the one that stands above it, if there is one. Whoever wrote that must be believed as
    much as the first one's owner."""
    if path.name not in PROJECT_FILES or not is_yaml(path.name):
        return (path,)
    override = next((path.parent / name for name in OVERRIDE_FILES if (path.parent / name).is_file()), None)
    if override is None:
        return (path,)
    if override.stat().st_uid not in (os.getuid(), 0, path.stat().st_uid):
        raise _foreign_file_error(override, f"-f {shlex.quote(str(path))} -f {shlex.quote(str(override))}")
    return (path, override)


def nearest_file(start: Path) -> Path | None:
    """The file of the nearest directory upward that has one."""
    start = start.resolve()
    return next((path for base in (start, *start.parents) if (path := file_in(base, start)) is not None), None)


def file_in(base: Path, start: Path) -> Path | None:
    """The project's file in `base`, found from `start`; None if there is none. Raises CommandFailed if it may not be
    believed."""
    for name in PROJECT_FILES:
        if (path := trusted_file(base / name, start)) is not None:
            return path
    return None


def trusted_file(path: Path, start: Path) -> Path | None:
    """The file, if it is there; raises CommandFailed if it is, and may be anybody's."""
    base = path.parent
    try:
        if not path.exists() or path.is_dir():
            return None
        owner = path.stat().st_uid
        is_shared = bool(base.stat().st_mode & stat.S_IWOTH)
    except OSError:
        return None
    if owner not in (os.getuid(), 0) and (base != start or is_shared):
        raise _foreign_file_error(path, f"-f {shlex.quote(str(path))}")
    return path


def _foreign_file_error(path: Path, words: str) -> CommandFailed:
    owner = _name_of_user(path.stat().st_uid)
    return CommandFailed(
        f"{path} belongs to {owner}, and its commands would run as you; to use it anyway: swarmtui up {words}"
    )


def _name_of_user(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"user {uid}"


@attrs.frozen
class ProjectTexts:
    """All that a project is read from. `notes` tell what is wrong with its `.env`."""

    files: Sequence[FileText]
    surroundings: Surroundings
    profiles: Sequence[str]
    notes: Sequence[str]

    def refusal(self, error: InvalidClusterFile) -> CommandFailed:
        return refusal(error, "" if error.file else f"{self.files[0].name}: ")


def project_texts(paths: Sequence[Path], choice: Choice, start: Path, shell: Mapping[str, str]) -> ProjectTexts:
    """These files, with the variables of the shell and of `.env` beside the first (the shell's win, as in Compose)."""
    directory = paths[0].parent
    named = _named_env(choice.env_files, start, shell)
    beside, notes = (named, []) if choice.env_files else _env_beside(directory, shell)

    def read_file(named: str) -> str:
        return decode_text(read_user_file(directory / os.path.expanduser(named)))

    environment = {**beside, **shell}
    files = [
        FileText(path.name, choice.piped[path]) if path in choice.piped else _text_of(path, directory) for path in paths
    ]
    profiles = (*choice.profiles, *filter(None, environment.get("COMPOSE_PROFILES", "").split(",")))
    return ProjectTexts(files, Surroundings(environment, read_file, named), profiles, notes)


def read_project_files(
    paths: Sequence[Path],
    choice: Choice,
    start: Path,
    shell: Mapping[str, str],
    name: str,
    managers: int | None = None,
    workers: int | None = None,
    existing: Manifest | None = None,
) -> ClusterFile:
    """`name` is the cluster's where these files give none. `existing` is the cluster that they belong to."""
    directory, texts = paths[0].parent, project_texts(paths, choice, start, shell)
    environment = texts.surroundings.environment
    try:
        naming = name_project(texts.files, environment, choice.project_name, directory.name, existing)
    except ValueError as error:
        raise CommandFailed(str(error)) from None
    try:
        file = parse_project(
            texts.files,
            environment={**environment, **({} if choice.is_stack else naming.variables)},
            name_override=naming.override,
            image_prefix="" if choice.is_stack else naming.compose_project,
            name=name,
            managers=managers,
            workers=workers,
            profiles=texts.profiles,
            named=(*choice.services, choice.awaited),
            read_file=texts.surroundings.read_file,
            for_all=texts.surroundings.for_all,
            is_stack=choice.is_stack,
        )
    except InvalidClusterFile as error:
        raise texts.refusal(error) from None
    sources = [
        attrs.evolve(one, file=one.file and str(directory / os.path.expanduser(one.file))) for one in file.sources
    ]
    file = with_source_modes(attrs.evolve(file, sources=tuple(sources), compose_project=naming.compose_project))
    file = with_mounted_directories(file, directory)
    notes = (*texts.notes, *naming.notes, *file.notes, *_unknown_profiles(choice, file))
    return _chosen(attrs.evolve(file, notes=notes), choice)


def _unknown_profiles(choice: Choice, file: ClusterFile) -> list[str]:
    unknown = [name for name in choice.profiles if name not in (ALL_PROFILES, *file.service_profiles)]
    timings = '; timings are set by profile = "{}" in [cluster]'
    return [f"no service has the profile {name}{timings.format(name) if name in PROFILES else ''}" for name in unknown]


def _chosen(file: ClusterFile, choice: Choice) -> ClusterFile:
    """With the named services alone, and what they depend on."""
    if not choice.services:
        return file
    for name in choice.services:
        if name not in file.services:
            raise CommandFailed(f"no such service: {name}; {nearest(name, [*file.services, *file.others])}")
    services = chosen(file.services, choice.services, choice.alone)
    left = [name for name in file.services if name not in services]
    return attrs.evolve(file, services=services, others=(*file.others, *left))


def _named_env(names: Sequence[str], start: Path, shell: Mapping[str, str]) -> dict[str, str]:
    """The variables of --env-file, a later one's over an earlier one's."""
    variables: dict[str, str] = {}
    for name in names:
        try:
            read = read_env_file(decode_text(read_user_file(start / os.path.expanduser(name))), {**variables, **shell})
        except OSError as error:
            raise CommandFailed(f"cannot read --env-file {name}: {error.strerror or error}") from None
        if read.faults:
            raise CommandFailed(f"--env-file {name}: {read.faults[0]}")
        variables |= read.variables
    return variables


def _text_of(path: Path, directory: Path) -> FileText:
    try:
        return FileText(os.path.relpath(path, directory), decode_text(read_user_file(path)))
    except OSError as error:
        raise CommandFailed(f"cannot read {path}: {error.strerror}") from None


def refusal(error: InvalidClusterFile, source: str) -> CommandFailed:
    """What is wrong with a file, or with an option that stands above it."""
    return WrongUsage(str(error)) if error.key.startswith("--") else CommandFailed(f"{source}{error}")


def _env_beside(directory: Path, shell: Mapping[str, str]) -> tuple[dict[str, str], list[str]]:
    """Its variables, and what could not be read: the user may not know of this file, so it stops nothing."""
    env = directory / ".env"
    try:
        read = read_env_file(decode_text(read_user_file(env)), shell)
    except FileNotFoundError:
        return {}, []
    except OSError as error:
        return {}, [f"cannot read {env}: {error.strerror}"]
    return read.variables, [
        *(f"{env}: {fault}; ignored" for fault in read.faults),
        *(f"{env}: {note}" for note in read.notes),
    ]
