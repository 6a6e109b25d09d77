"""Protects the databases in the working directory, which a test's processes share with the development cluster's."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import attrs

from swarmtui.commands.temporary.isolation import with_container
from swarmtui.engine.database_signs import database_files
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile

# Redis resolves the paths in its options and its configuration file from --dir, so none may be relative.
_REDIS_COMMAND = re.compile(
    r"(?P<program>(exec +)?([\w./-]*/)?(redis|valkey)-server)( +(?P<config>[\w./-]+\.conf))?"
    r"""(?P<options>( +(?!--(dir|sentinel)\b)([\w$"'{}:-]+|\d+\.[\d.]+))*)"""
)
_RELATIVE_PATH = re.compile(
    rb"""^[ \t]*(logfile|aclfile|unixsocket|loadmodule|tls-\S+-(file|dir))[ \t]+["']?[^/"'\s]""", re.MULTILINE
)


def with_own_redis_data(file: ClusterFile, project: Path, directory: Path) -> ClusterFile:
    """Give each Redis process a new directory in `directory`, or it overwrites the development data when it stops."""
    services = dict(file.services)
    for spec in file.services.values():
        if command := _movable_redis(spec, project):
            (own := directory / f"redis-{spec.name}").mkdir(parents=True, exist_ok=True)
            # CONFIG REWRITE would write the new directory into the main file, but not into an included one.
            config = f" --include {command['config']}" if command["config"] else ""
            line = f"{command['program']}{config}{command['options']} --dir {shlex.quote(str(own))}"
            container = spec.task_template.container_spec
            args = (*container.args[:2], line) if _is_shell_line(container.args) else tuple(shlex.split(line))
            services[spec.name] = with_container(spec, attrs.evolve(container, args=args))
    return attrs.evolve(file, services=services)


def _movable_redis(spec: ServiceSpec, project: Path) -> re.Match[str] | None:
    """Return the parts of the command, if it starts a Redis that works the same in another directory."""
    container = spec.task_template.container_spec
    if spec.task_template.is_container or container.dir or container.user:
        return None
    args = container.args
    command = _REDIS_COMMAND.fullmatch(args[2] if _is_shell_line(args) else shlex.join(args))
    if command is None or not command["config"]:
        return command
    try:
        return None if _RELATIVE_PATH.search((project / command["config"]).read_bytes()) else command
    except OSError:
        return None


def _is_shell_line(args: tuple[str, ...]) -> bool:
    return len(args) == 3 and args[1] == "-c"


def shared_database_warnings(file: ClusterFile, project: Path) -> list[str]:
    """Warn of the other databases in the project's directory. Whether a process opens them is not known."""
    if "." in file.allow_volumes or all(spec.task_template.is_container for spec in file.services.values()):
        return []
    names = set(database_files(project)).difference(file.allow_volumes)
    if any(_movable_redis(spec, project) for spec in file.services.values()):
        names = {name for name in names if not name.endswith((".rdb", ".aof"))}
    if not names:
        return []
    # Advising "." would also let a test's containers start on every database that is mounted from the project.
    allowed = [*file.allow_volumes, min(names)]
    advice = f"give the test another path through a variable, or share it with allow_volumes={allowed!r}"
    return [f"a test can change {min(names)}, because its processes run in {project}; {advice}"]
