"""Writes a project as an equivalent `cluster.toml`."""

import shlex
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

import tomli_w

from swarmtui.parsing.tables import WrittenFloat
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.keys import SERVICE_KEYS
from swarmtui.project.compose.networks import NETWORK_KEYS
from swarmtui.project.jobs import TRANSLATED_KEYS, Job

DECLARED_KEYS = ("name", "driver", "driver_opts", "labels")


def effective_tables(file: ClusterFile) -> dict[str, Any]:
    """Return the project's tables, with variables filled in and Compose's defaults made explicit."""
    cluster = {"name": file.name, **file.tables.get("cluster", {})}
    if not file.has_explicit_nodes:
        cluster["managers"] = len(file.managers)
    services = {
        name: {
            key: _keep_float_spelling(item)
            for key, item in file.tables["services"][name].items()
            if key.lower() in SERVICE_KEYS
        }
        for name in file.services
    }
    for name, spec in file.services.items():
        if not spec.task_template.is_container:
            services[name] = {key: item for key, item in services[name].items() if key not in NETWORK_KEYS}
        # Write out the dependencies that other keys imply, such as `links` and `volumes_from`.
        if any(dependency.service not in services[name].get("depends_on", ()) for dependency in spec.depends_on):
            services[name] = {key: item for key, item in services[name].items() if key.lower() != "depends_on"}
            services[name]["depends_on"] = {
                dependency.service: {
                    "condition": dependency.condition.value,
                    "required": dependency.required,
                    "restart": dependency.restart,
                }
                for dependency in spec.depends_on
            }
    sections = ("raft", "nodes", "networks", "secrets", "configs")
    other_sections = {key: _keep_float_spelling(file.tables[key]) for key in sections if file.tables.get(key)}
    services, volumes = with_declared_volumes(services)
    tables = {"cluster": cluster, **other_sections, "volumes": volumes}
    tables["services"] = {name: service for name, service in services.items() if name not in file.jobs}
    tables["jobs"] = {name: _as_job(services[name], job) for name, job in file.jobs.items() if name in services}
    return {key: table for key, table in tables.items() if table}


def _as_job(service: Mapping[str, Any], job: Job) -> dict[str, Any]:
    return {key: item for key, item in service.items() if key not in TRANSLATED_KEYS} | {"triggers": job.triggers}


def _keep_float_spelling(value: Any) -> Any:
    """Turn floats such as `3.10` into strings, so that they keep their spelling."""
    if isinstance(value, Mapping):
        return {key: _keep_float_spelling(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_keep_float_spelling(item) for item in value]
    return value.written if isinstance(value, WrittenFloat) and str(float(value)) != value.written else value


def as_toml(file: ClusterFile) -> str:
    builds = "".join(_build_comment(name, build) for name, build in file.builds.items())
    return tomli_w.dumps(escape_dollars(effective_tables(file))) + builds


def _build_comment(name: str, build: Build) -> str:
    """Return the build command as a comment, since a cluster.toml cannot build images."""
    file = "-" if build.dockerfile_inline else build.file_argument
    file_option = ("--file", file) if file else ()
    words = [*build.options, *(flag.as_argument("") for flag in build.flags), *(file_option), build.context]
    command = "".join(
        character if character.isprintable() else ascii(character)[1:-1] for character in shlex.join(words)
    )
    return f"\n# {name}: docker build {command}\n"


def escape_dollars(value: Any) -> Any:
    """Escape `$` in all strings, so that loading the output does not interpolate them again."""
    return _replace_in_strings(value, "$", "$$")


def unescape_dollars(value: Any) -> Any:
    return _replace_in_strings(value, "$$", "$")


def _replace_in_strings(value: Any, old: str, new: str) -> Any:
    if isinstance(value, Mapping):
        return {key: _replace_in_strings(item, old, new) for key, item in value.items()}
    if isinstance(value, list):
        return [_replace_in_strings(item, old, new) for item in value]
    return value.replace(old, new) if isinstance(value, str) else value


def with_declared_volumes(services: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Move settings that all mounts of a volume share to a top-level volume. Return (services, volumes)."""
    settings_by_volume = defaultdict(list)
    for service in services.values():
        for mount in _mounts(service):
            settings_by_volume[_volume_name(mount)].append(_volume_settings(mount))
    volumes = {}
    for name, (settings, *other_settings) in settings_by_volume.items():
        if settings and all(other == settings for other in other_settings):
            volumes[name] = settings
    volumes.pop("", None)  # anonymous volumes

    def without_volume_settings(mount: Any) -> Any:
        name = _volume_name(mount)
        if name not in volumes:
            return mount
        return {key: item for key, item in mount.items() if key not in DECLARED_KEYS} | {"source": name}

    new_services = dict(services)
    for name, service in services.items():
        if "volumes" in service:
            new_services[name] = {**service, "volumes": list(map(without_volume_settings, _mounts(service)))}
    return new_services, volumes


def _mounts(service: Mapping[str, Any]) -> list[Any]:
    mounts = service.get("volumes", [])
    return mounts if isinstance(mounts, list) else [mounts]


def _volume_name(mount: Any) -> str:
    if isinstance(mount, dict):
        return str(mount.get("name") or mount["source"]) if mount.get("source") else ""
    return str(mount).partition(":")[0]


def _volume_settings(mount: Any) -> dict[str, Any]:
    """Return those of a mount's keys that belong in a top-level volume."""
    return {key: mount[key] for key in DECLARED_KEYS if key in mount} if isinstance(mount, dict) else {}
