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

# Redis resolves the paths in its options and its configuration file from --dir, so no word may look like a path.
_PLAIN_REDIS = re.compile(r"""(exec +)?(redis|valkey)-server( +(?!--dir\b)([\w$"'{}:-]+|\d+\.[\d.]+))*""")


def with_own_redis_data(file: ClusterFile, directory: Path) -> ClusterFile:
    """Make Redis processes save in `directory`. By default they overwrite the project's dump.rdb when they stop."""
    services = dict(file.services)
    option = ("--dir", str(directory))
    for spec in filter(_is_plain_redis, file.services.values()):
        container = spec.task_template.container_spec
        match container.args:
            case (shell, "-c", line):
                args: tuple[str, ...] = (shell, "-c", f"{line} {shlex.join(option)}")
            case _:
                args = (*container.args, *option)
        services[spec.name] = with_container(spec, attrs.evolve(container, args=args))
    return attrs.evolve(file, services=services)


def _is_plain_redis(spec: ServiceSpec) -> bool:
    container = spec.task_template.container_spec
    if spec.task_template.is_container or container.dir or container.user:
        return False
    match container.args:
        case (_, "-c", line):
            return bool(_PLAIN_REDIS.fullmatch(line))
        case _:
            return bool(_PLAIN_REDIS.fullmatch(shlex.join(container.args)))


def shared_database_warnings(file: ClusterFile, project: Path) -> list[str]:
    """Warn of the other databases in the project's directory. Whether a process opens them is not known."""
    if "." in file.allow_volumes or all(spec.task_template.is_container for spec in file.services.values()):
        return []
    names = set(database_files(project)).difference(file.allow_volumes)
    if any(map(_is_plain_redis, file.services.values())):
        names = {name for name in names if not name.endswith((".rdb", ".aof"))}
    if not names:
        return []
    # Advising "." would also let a test's containers start on every database that is mounted from the project.
    allowed = [*file.allow_volumes, min(names)]
    advice = f"give the test another path through a variable, or share it with allow_volumes={allowed!r}"
    return [f"a test can change {min(names)}, because its processes run in {project}; {advice}"]
