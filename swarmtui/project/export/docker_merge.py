"""Merges translated services as `docker stack deploy -c A -c B` does, to find values that Compose's rules change.

Docker loads each file completely and then merges its own structures. So an env file of a later file overrides
`environment`, and an empty, false or zero value usually overrides nothing.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import reduce
from typing import Any

from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.mounts import mount_target

Table = dict[str, Any]

_PAIRS = ("labels", "sysctls")  # tables that may also be written as lists of KEY=value
_OVERRIDDEN_BY_ZERO = ("replicas", "parallelism", "retries", "max_attempts")  # exceptions to "zero overrides nothing"
_REPLACED = ("command", "entrypoint")  # lists that a later file replaces instead of extending


def _published_port(port: Any) -> str:
    return str(port.get("published") or "") if isinstance(port, dict) else port.rpartition(":")[0]


def _reference_source(reference: Any) -> str:
    return str(reference.get("source", "")) if isinstance(reference, dict) else str(reference)


# For these lists, the key by which a later entry replaces an earlier one.
_IDENTITIES: Mapping[str, Callable[[Any], str]] = {
    "ports": _published_port,
    "volumes": mount_target,
    "secrets": _reference_source,
    "configs": _reference_source,
}


def merge_services(definitions: list[Table]) -> Table:
    merged: Table = reduce(_merge, map(_normalize_syntax, definitions))
    return merged


def changed_keys(docker_result: Table, our_result: Table, path: str = "") -> Iterator[str]:
    """Yield the path of each value that differs. The order of a list matters only in a command."""
    if not path:
        docker_result = _normalize_syntax(docker_result)
        our_result = _normalize_syntax(our_result)
    for key in dict.fromkeys([*our_result, *docker_result]):
        docker_value = docker_result.get(key)
        our_value = our_result.get(key)
        if isinstance(docker_value, dict) and isinstance(our_value, dict):
            yield from changed_keys(docker_value, our_value, f"{path}{key}.")
        elif docker_value != our_value and not _have_same_items(key, docker_value, our_value):
            yield f"{path}{key}"


def in_dockers_order(docker_result: Table, our_result: Table) -> Table:
    """Order our mounts and hosts as Docker does, because a different order would replace the tasks."""
    normalized = _normalize_syntax(our_result)
    keys = [
        key for key in ("volumes", "extra_hosts") if _have_same_items(key, docker_result.get(key), normalized.get(key))
    ]
    return our_result | {key: docker_result[key] for key in keys}


def _have_same_items(key: str, first: Any, second: Any) -> bool:
    """Whether both values are lists with the same items, and the order of this key's items does not matter."""
    if key in (*_REPLACED, "test") or not (isinstance(first, list) and isinstance(second, list)):
        return False
    return set(map(repr, first)) == set(map(repr, second))


def _normalize_syntax(table: Table) -> Table:
    """Return a service with one notation for the values that have two, so that they can be merged and compared."""
    normalized = table | {key: as_pairs(table[key]) for key in _PAIRS if isinstance(table.get(key), list)}
    if "deploy" in table:
        normalized["deploy"] = _normalize_syntax(table["deploy"])
    hosts = table.get("extra_hosts")
    if isinstance(hosts, dict):
        normalized["extra_hosts"] = sorted(f"{name}:{address}" for name, address in hosts.items())
    test = table.get("healthcheck", {}).get("test")
    if isinstance(test, str):
        normalized["healthcheck"] = table["healthcheck"] | {"test": ["CMD-SHELL", test]}
    return normalized


def _merge(base: Any, later: Any, key: str = "") -> Any:
    if isinstance(base, dict) and isinstance(later, dict):
        return _merge_tables(base, later, key)
    if isinstance(base, list) and isinstance(later, list) and key not in _REPLACED:
        if identity := _IDENTITIES.get(key):
            return sorted({identity(item): item for item in base + later}.values(), key=identity)
        return base + later
    is_zero = not later or later == "0s"
    return base if is_zero and key not in _OVERRIDDEN_BY_ZERO else later


def _merge_tables(base: Table, later: Table, key: str) -> Table:
    if key in (*_PAIRS, "options", "ulimits"):
        return base | later
    if key == "logging" and len({base.get("driver"), later.get("driver")} - {None}) > 1:
        return later
    if key == "networks":  # a later attachment replaces only the aliases
        networks = dict(base)
        for name, attachment in later.items():
            if not base.get(name):
                networks[name] = attachment
            elif attachment:
                networks[name] = base[name] | {"aliases": attachment.get("aliases")}
        return networks
    return base | {name: _merge(base[name], item, name) if name in base else item for name, item in later.items()}
