"""Works out the Compose file that gives a test its own databases, for the refusal of a strict start."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from msgspec import Struct, field

from swarmtui.commands.local.temporary.allowed_data import variables_with_path, with_other_path
from swarmtui.commands.local.temporary.databases import real_path
from swarmtui.commands.local.temporary.sharing import TemporaryPlan
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType

VOLUME = "test-data"
NEW_VARIABLE = "DATABASE_PATH"  # suggested if no variable leads to the database


class OwnDatabases(Struct):
    """The content of that file."""

    allowed_paths: list[str]
    services: dict[str, dict[str, Any]] = field(default_factory=dict)
    has_container_volume: bool = False
    new_variables: dict[str, str] = field(default_factory=dict)  # by database; the program must learn to read them

    def lines(self) -> list[str]:
        lines = [f"x-swarmtui: {{allow_volumes: {json.dumps(self.allowed_paths)}}}"] if self.allowed_paths else []
        lines.append("services:")
        lines += [f"  {name}: {_as_yaml(keys)}" for name, keys in self.services.items()]
        if self.has_container_volume:
            lines.append(f"volumes: {{{VOLUME}: {{}}}}")
        return lines


def plan_own_databases(databases: Iterable[str], plan: TemporaryPlan) -> OwnDatabases:
    """`databases` are paths from the project's directory."""
    own = OwnDatabases(list(plan.file.allow_volumes))
    for database in databases:
        path = real_path(plan.directory, database)
        sharers = []
        is_replaced = False
        for spec in plan.file.services.values():
            mount = _mount_with(path, spec, plan.directory)
            if mount is not None and path.is_dir() and real_path(plan.directory, mount.source) == path:
                # An anonymous volume at the same target replaces the bind mount.
                own.services.setdefault(spec.name, {}).setdefault("volumes", []).append(mount.target)
                is_replaced = True
            elif mount is not None or not spec.task_template.is_container:
                sharers.append(spec)
        if sharers:
            own.allowed_paths.append(database)
            _redirect(own, database, sharers, plan, is_replaced)
    return own


def _mount_with(path: Path, spec: ServiceSpec, project: Path) -> Mount | None:
    """Return the innermost bind mount through which a container can write to the path."""
    mounts = spec.task_template.container_spec.mounts if spec.task_template.is_container else ()
    binds = {real_path(project, mount.source): mount for mount in mounts if mount.type is MountType.BIND}
    sources = [source for source, mount in binds.items() if path.is_relative_to(source) and not mount.read_only]
    return binds[max(sources)] if sources else None


def _redirect(
    own: OwnDatabases, database: str, specs: list[ServiceSpec], plan: TemporaryPlan, is_replaced: bool
) -> None:
    """Point the variables that lead to the database at a volume, or else a new variable.

    `is_replaced` says that its server's container gets a volume instead, so that no new variable is needed.
    """
    path = real_path(plan.directory, database)
    variables = {}
    for spec in specs:
        inherited = plan.dot_env if reads_dot_env(spec) else {}
        variables[spec.name] = variables_with_path(spec.task_template, path, plan.directory, inherited)
    if not any(variables.values()) and not is_replaced:
        name = f"{NEW_VARIABLE}_{len(own.new_variables) + 1}" if own.new_variables else NEW_VARIABLE
        own.new_variables[database] = name
        variables = {spec.name: {name: database} for spec in specs}
    for spec in (spec for spec in specs if variables[spec.name]):
        keys = own.services.setdefault(spec.name, {})
        directory = f'{{{{.Volume "{VOLUME}"}}}}'
        if spec.task_template.is_container:
            directory = f"/{VOLUME}"
            keys["volumes"] = list(dict.fromkeys([*keys.get("volumes", ()), f"{VOLUME}:{directory}"]))
            own.has_container_volume = True
        new_path = f"{directory}/{database.strip('/').replace('/', '-')}"
        for name, value in variables[spec.name].items():
            keys.setdefault("environment", {})[name] = with_other_path(value, new_path)


def _as_yaml(value: object) -> str:
    """Return it in YAML's flow style, safe from Compose's interpolation."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {_as_yaml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_as_yaml, value)) + "]"
    return "'" + str(value).replace("'", "''").replace("$", "$$") + "'"
