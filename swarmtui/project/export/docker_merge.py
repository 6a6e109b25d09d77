"""Merges translated services as `docker stack deploy -c A -c B` does, to find values that Compose's rules change.

Docker loads each file completely and then merges its own structures. So an env file of a later file overrides
`environment`, and an empty, false or zero value usually overrides nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import reduce
from typing import Any

from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.mounts import mount_target

Table = dict[str, Any]

_PAIRS = ("labels", "sysctls")
_OVERRIDDEN_BY_ZERO = ("replicas", "parallelism", "retries", "max_attempts")
_REPLACED = ("command", "entrypoint")


def _published_port(port: Any) -> str:
    return str(port.get("published") or "") if isinstance(port, dict) else port.rpartition(":")[0]


def _reference_source(reference: Any) -> str:
    return str(reference.get("source", "")) if isinstance(reference, dict) else str(reference)


_IDENTITIES: Mapping[str, Callable[[Any], str]] = {
    "ports": _published_port,
    "volumes": mount_target,
    "secrets": _reference_source,
    "configs": _reference_source,
}


def merge_services(definitions: list[Table]) -> Table:
    merged: Table = reduce(_merge, map(_normalize_syntax, definitions))
    return merged


def changed_keys(docker_result: Table, ours: Table, path: str = "") -> Iterator[str]:
    """Yield the path of each value that differs. The order of a list matters only in a command."""
    docker_result, ours = (docker_result, ours) if path else (_normalize_syntax(docker_result), _normalize_syntax(ours))
    for key in dict.fromkeys([*ours, *docker_result]):
        one, other = docker_result.get(key), ours.get(key)
        if isinstance(one, dict) and isinstance(other, dict):
            yield from changed_keys(one, other, f"{path}{key}.")
        elif one != other and not _have_same_items(key, one, other):
            yield f"{path}{key}"


def in_dockers_order(docker_result: Table, ours: Table) -> Table:
    """Order our mounts and hosts as Docker does, because a different order would replace the tasks."""
    same = _normalize_syntax(ours)
    keys = [key for key in ("volumes", "extra_hosts") if _have_same_items(key, docker_result.get(key), same.get(key))]
    return ours | {key: docker_result[key] for key in keys}


def _have_same_items(key: str, one: Any, other: Any) -> bool:
    if key in (*_REPLACED, "test") or not (isinstance(one, list) and isinstance(other, list)):
        return False
    return set(map(repr, one)) == set(map(repr, other))


def _normalize_syntax(table: Table) -> Table:
    result = {key: as_pairs(table[key]) for key in _PAIRS if isinstance(table.get(key), list)}
    lists: Table = {"deploy": _normalize_syntax(table["deploy"])} if "deploy" in table else {}
    if isinstance(hosts := table.get("extra_hosts"), dict):
        lists["extra_hosts"] = sorted(f"{name}:{address}" for name, address in hosts.items())
    if isinstance(test := table.get("healthcheck", {}).get("test"), str):
        lists["healthcheck"] = table["healthcheck"] | {"test": ["CMD-SHELL", test]}
    return table | result | lists


def _merge(base: Any, later: Any, key: str = "") -> Any:
    if isinstance(base, dict) and isinstance(later, dict):
        return _merge_tables(base, later, key)
    if isinstance(base, list) and isinstance(later, list) and key not in _REPLACED:
        if identity := _IDENTITIES.get(key):
            return sorted({identity(item): item for item in base + later}.values(), key=identity)
        return base + later
    return later if key in _OVERRIDDEN_BY_ZERO or (later and later != "0s") else base


def _merge_tables(base: Table, later: Table, key: str) -> Table:
    if key in (*_PAIRS, "options", "ulimits"):
        return base | later
    if key == "logging" and len({base.get("driver"), later.get("driver")} - {None}) > 1:
        return later
    if key == "networks":  # a later attachment replaces only the aliases
        changed = {
            name: base[name] | {"aliases": one.get("aliases")} for name, one in later.items() if one and base.get(name)
        }
        return base | {name: one for name, one in later.items() if not base.get(name)} | changed
    return base | {name: _merge(base[name], item, name) if name in base else item for name, item in later.items()}
