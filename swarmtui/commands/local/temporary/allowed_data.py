"""Finds the databases that `allow_volumes` covers, and that a service's variables or its Redis still point to.

An entry in `allow_volumes` often means "no task opens this". It ends the refusal, but the user must learn if the
settings say otherwise.
"""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath

from swarmtui.commands.local.temporary.databases import find_writable_databases, is_allowed, real_path, shown_path
from swarmtui.commands.local.temporary.redis import shared_redis_files
from swarmtui.objects.moved_ports.table import program_variables, variable_name
from swarmtui.objects.programs import TaskProgram, main_program, programs_of
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile

_FILE_URL = re.compile(r"(?:jdbc:)?(?:sqlite|file)[\w+]*:(?://)?([^?]+)")
_SHELL_DIRECTORIES = ("PWD", "OLDPWD")  # variables that say only where the user has been


def describe_used_databases(file: ClusterFile, project: Path, inherited: Mapping[str, str]) -> list[str]:
    """Return a line for each such database. `inherited` are the variables that processes get from outside the file."""
    if not file.allow_volumes:
        return []
    root = real_path(project, ".")
    # A variable may name an allowed directory instead of the database in it. Many name the project's, or one above.
    allowed_paths = (real_path(project, path) for path in file.allow_volumes)
    data_directories = {path for path in allowed_paths if not root.is_relative_to(path)}
    settings = list(_paths_in_settings(file, project, inherited))
    lines = []
    for database in sorted(find_writable_databases(file, project)):
        paths = {database} | data_directories.intersection(database.parents)
        users = dict.fromkeys(setting for setting, path in settings if path in paths)
        if users and is_allowed(database, file, project):
            lines.append(
                f"a test may have changed {shown_path(database, project)}, which is in allow_volumes, "
                f"through {', '.join(users)}"
            )
    return lines


def _paths_in_settings(file: ClusterFile, project: Path, inherited: Mapping[str, str]) -> Iterator[tuple[str, Path]]:
    """Yield the name of each setting, with each real path that it may mean."""
    for service, files in shared_redis_files(file, project).items():
        for path in files:
            yield f"the Redis of {service}", path
    for service, spec in file.services.items():
        task = spec.task_template
        found = (
            named_path
            for program in programs_of(task.container_spec)
            for named_path in _paths_of_program(task, program, project, inherited)
        )
        for name, path in dict.fromkeys(found):
            yield f"{name} of {service}", path


def variables_with_path(task: TaskSpec, path: Path, project: Path, inherited: Mapping[str, str]) -> dict[str, str]:
    """Return those variables of the task's main program that lead to this real path."""
    program = main_program(task.container_spec)
    variables = program_variables(task, program, inherited)
    names = {name for name, found in _paths_of_program(task, program, project, inherited) if found == path}
    return {name: value for name, value in variables.items() if name in names}


def with_other_path(value: str, path: str) -> str:
    """Return the variable's value with an absolute `path` in place of its own. A URL keeps its scheme and options."""
    url = _FILE_URL.match(value)
    if url is None:
        return path
    start = value[: url.start(1)]
    slash = "/" if start.startswith("sqlite") and start.endswith("//") else ""  # as SQLAlchemy and Django need
    return f"{start}{slash}{path}{value[url.end(1) :]}"


def _paths_of_program(
    task: TaskSpec, program: TaskProgram, project: Path, inherited: Mapping[str, str]
) -> Iterator[tuple[str, Path]]:
    directory = program.dir or task.container_spec.dir
    for name, value in program_variables(task, program, inherited).items():
        if not value or name in _SHELL_DIRECTORIES:
            continue
        for written_path in _written_paths(value):
            if local_path := _local_path(written_path, directory, task, project):
                yield variable_name(program, name), local_path


def _written_paths(value: str) -> tuple[str, ...]:
    """Return the value, or the path in its URL. Libraries disagree on whether `sqlite:///db` is a relative path."""
    url = _FILE_URL.match(value)
    return (url[1], url[1].removeprefix("/")) if url else (value,)


def _local_path(path: str, directory: str, task: TaskSpec, project: Path) -> Path | None:
    """Return where a task's path, from `directory`, leads here, or None if a container cannot write there."""
    container = task.container_spec
    if not task.is_container:
        return real_path(real_path(project, directory), path)
    inside = PurePosixPath(directory, path)
    mounts = (mount for mount in container.mounts if inside.is_relative_to(mount.target))
    mount = max(mounts, key=lambda mount: len(mount.target), default=None)
    if mount is None or mount.type is not MountType.BIND or mount.read_only:
        return None
    return real_path(real_path(project, mount.source), str(inside.relative_to(mount.target)))
