"""Parses the container-only service keys: the table in `engine_keys`, image selection and lifecycle hooks."""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any

import attrs

from swarmtui.objects.engine_options import shared_namespaces, volume_owners
from swarmtui.objects.specs import ContainerSpec, Dependency, Hook
from swarmtui.parsing.command_text import read_container_argv
from swarmtui.parsing.env_file import read_env_file
from swarmtui.parsing.tables import FileTable
from swarmtui.project.compose.engine_keys import ENGINE_KEYS, keys_below, read_engine_fields, value_at
from swarmtui.project.compose.engine_values import as_list, pattern_reader, platform, read_text, texts

_OTHER_KEYS = ("platform", "pull_policy", "pre_start", "post_start", "pre_stop", "label_file")
CONTAINER_KEYS = (*(key for key in keys_below(ENGINE_KEYS) if key != "deploy"), *_OTHER_KEYS)

_SECURITY = "HostConfig.SecurityOpt"
_pull_policy = pattern_reader(
    r"always|never|build|missing|if_not_present|refresh|daily|weekly|every_(\d{1,9}[wdhms])+",
    "always, never, missing, build, daily, weekly or an interval such as every_12h",
)


def with_container_options(
    spec: ContainerSpec, table: FileTable, read_file: Callable[[str], str] | None, environment: Mapping[str, str]
) -> ContainerSpec:
    """Return `spec` with the container-only keys of the service's `table` applied."""

    def read(name: str) -> str:
        if read_file is None:
            raise ValueError(f"{name!r} cannot be read here")
        try:
            return read_file(name)
        except OSError as error:
            raise ValueError(f"{name!r} cannot be read: {error.strerror or error}") from None

    table.table("blkio_config", keys_below(ENGINE_KEYS, "blkio_config."))  # called only to reject unknown keys
    options = read_engine_fields(table, ENGINE_KEYS)
    if _SECURITY in options:
        options |= table.read("security_opt", lambda _: _security_fields(options[_SECURITY], read), dict[str, Any]())
    labels: dict[str, str] = table.read(
        "label_file", lambda value: _read_label_files(texts(value), read, environment), {}
    )
    policy = table.read("pull_policy", _pull_policy, "")
    return attrs.evolve(
        spec,
        labels={**labels, **spec.labels},
        engine_options=options,
        platform=table.read("platform", platform, ""),
        pull_policy="" if policy in ("missing", "if_not_present") else policy,
        post_start=_read_hooks(table, "post_start"),
        pre_stop=_read_hooks(table, "pre_stop"),
    )


def skip_container_options(table: FileTable) -> None:
    """Record the container-only keys that a process service sets as ignored."""
    keys = (*(row.key for row in ENGINE_KEYS), *_OTHER_KEYS)
    table.problems.skipped.update(table.at(key) for key in keys if value_at(table, key) is not None)


def shared_services(spec: ContainerSpec) -> dict[str, str]:
    """Return the services whose namespaces or volumes this container shares, each with the key that names it."""
    namespaces = shared_namespaces(spec.engine_options)
    owners = dict.fromkeys(volume_owners(spec.engine_options), "volumes_from")
    return owners | {namespaces[row.field]: row.key for row in ENGINE_KEYS if row.field in namespaces}


def with_implied_dependencies(declared: tuple[Dependency, ...], spec: ContainerSpec) -> tuple[Dependency, ...]:
    """Add a dependency on each service whose namespaces or volumes the container shares, as Compose does."""
    implied = {name: Dependency(name, restart=key != "volumes_from") for name, key in shared_services(spec).items()}
    declared_names = {dependency.service for dependency in declared}
    return (*declared, *(dependency for name, dependency in implied.items() if name not in declared_names))


def _security_fields(options: list[str], read: Callable[[str], str]) -> dict[str, Any]:
    """Convert `security_opt` to engine fields, resolving seccomp files and `systempaths` as Docker's client does."""
    fields: dict[str, Any] = {_SECURITY: []}
    for option in options:
        match re.split("[:=]", option, maxsplit=1):
            case ["systempaths", "unconfined"]:
                fields |= {"HostConfig.MaskedPaths": [], "HostConfig.ReadonlyPaths": []}
            case ["seccomp", name] if name not in ("unconfined", "builtin"):
                try:
                    profile = json.dumps(json.loads(read(name)), separators=(",", ":"))
                except (json.JSONDecodeError, RecursionError) as error:
                    raise ValueError(f"{name!r} is not valid JSON: {error}") from None
                fields[_SECURITY].append(f"seccomp={profile}")
            case _:
                fields[_SECURITY].append(option)
    return fields


def _read_label_files(files: list[str], read: Callable[[str], str], environment: Mapping[str, str]) -> dict[str, str]:
    labels: dict[str, str] = {}
    for name in files:
        label_file = read_env_file(read(name), {**environment, **labels})
        if label_file.faults:
            raise ValueError(f"{name!r}: {'; '.join(label_file.faults)}")
        labels |= label_file.variables
    return labels


def _read_hooks(service: FileTable, key: str) -> tuple[Hook, ...]:
    hooks = []
    known_keys = ("command", "user", "privileged", "working_dir", "environment")
    for position, item in enumerate(as_list(service.raw(key, []))):
        with service.problems.collecting():
            table = FileTable(item, f"{service.at(key)}[{position}]", known_keys, service.problems)
            hook = Hook(
                command=table.read("command", read_container_argv),
                user=table.read("user", read_text, ""),
                privileged=table.flag("privileged", False),
                dir=table.text("working_dir", ""),
                env=tuple(f"{name}={value}" for name, value in table.pairs("environment").items()),
            )
            if not hook.command:
                table.refuse("command", "is empty")
            hooks.append(hook)
    return tuple(hooks)
