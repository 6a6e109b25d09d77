"""Merges a later definition into an earlier one by Compose's rules.

By default, tables are merged key by key, lists are appended, a plain value replaces the earlier one, and null changes
nothing. `_RULES` has the exceptions, by path. In the lists in `_IDENTITIES`, an entry replaces an equivalent one.

`!reset` removes the earlier value and `!override` replaces it. The merge consumes both tags, so a service that extends
or includes the result does not inherit them.
"""

import posixpath
from collections.abc import Callable, Mapping
from functools import partial

from swarmtui.parsing.located import Located, Merge, locate
from swarmtui.parsing.tables import is_false

KeyPath = tuple[str, ...]
Rule = Callable[[Located, Located, KeyPath], Located]

EXTENSION_KEY = "x-swarmtui"
SERVICE: KeyPath = ("services", "*")

_DEFAULTS_BY_NAME: Mapping[str, dict[str, object]] = {
    "depends_on": {"condition": "service_started", "required": True},
    "networks": {},
}


def merged(base: Located, later: Located, path: KeyPath = ()) -> Located:
    """Return `later` merged over `base`. `path` is the position of both in the project."""
    return _merge(without_overridden(base, later), without_tags(later), path)


def without_overridden(base: Located, later: Located) -> Located:
    """Remove from `base` the values that `later` tags with `!reset` or `!override`."""
    remaining = dict(base.table())
    for key, item in later.table().items():
        if key not in remaining:
            continue
        if item.merge is Merge.REMOVE:
            del remaining[key]
        elif item.merge is Merge.REPLACE:
            remaining[key] = item.with_value(None)  # a placeholder keeps the key's position
        elif any(child.merge is not Merge.JOIN for child in item.table().values()):
            remaining[key] = without_overridden(as_table(remaining[key], key), item)
        else:
            remaining[key] = without_overridden(remaining[key], item)
    return base.with_value(remaining) if base.table() else base


def without_tags(located: Located) -> Located:
    """Drop all merge tags and the values tagged `!reset`. Tags under `x-swarmtui` stay for its later merge."""
    value = located.value
    if isinstance(value, dict):
        value = {
            key: Located(item.value, item.source, item.line) if key == EXTENSION_KEY else without_tags(item)
            for key, item in value.items()
            if item.merge is not Merge.REMOVE
        }
    elif isinstance(value, list):
        value = [without_tags(item) for item in value if item.merge is not Merge.REMOVE]
    return Located(value, located.source, located.line)


def without_duplicates(located: Located, path: KeyPath = ()) -> Located:
    """Keep only the last of equivalent list entries, as a merge does."""
    if isinstance(located.value, dict):
        return located.with_value({key: without_duplicates(item, (*path, key)) for key, item in located.value.items()})
    if isinstance(located.value, list):
        identity = find_by_path(_IDENTITIES, path)
        if identity:
            return located.with_value(list({identity(item): item for item in located.value}.values()))
    return located


def as_table(located: Located, key: str) -> Located:
    """Convert a list of `KEY=value`, or of names under `depends_on` or `networks`, to the equivalent table."""
    if not isinstance(located.value, list) or not all(isinstance(item.value, str) for item in located.value):
        return located
    table: dict[str, Located] = {}
    for item in located.value:
        if key in _DEFAULTS_BY_NAME:
            table[item.value] = locate(_DEFAULTS_BY_NAME[key], item.source, item.line)
        else:
            name, equals, text = item.value.partition("=")
            table[name] = item.with_value(text if equals else None)
    return located.with_value(table)


def _merge(base: Located, later: Located, path: KeyPath) -> Located:
    rule = find_by_path(_RULES, path) or _merge_by_type
    if base.value is None or rule is _replace:
        return later
    return base if later.value is None else rule(base, later, path)


def find_by_path[T](table: Mapping[str, T], path: KeyPath) -> T | None:
    """Return the table's entry whose pattern matches `path`. A `*` matches any one key.

    A job has the keys of a service, so the patterns of `services` match it too.
    """
    if path[:1] == ("jobs",):
        path = ("services", *path[1:])
    for pattern, entry in table.items():
        if pattern.count(".") + 1 == len(path) and all(map(_matches, pattern.split("."), path, strict=True)):
            return entry
    return None


def _matches(pattern: str, key: str) -> bool:
    return pattern in ("*", key)


def _merge_by_type(base: Located, later: Located, path: KeyPath) -> Located:
    if isinstance(base.value, dict) and isinstance(later.value, dict):
        table = dict(base.value)
        for key, item in later.value.items():
            table[key] = _merge(table[key], item, (*path, key)) if key in table else item
        return base.with_value(table)
    if isinstance(base.value, list) and isinstance(later.value, list):
        return without_duplicates(base.with_value(base.value + later.value), path)
    return later


def _replace(base: Located, later: Located, path: KeyPath) -> Located:
    """Take the later value, even if it is null."""
    return later


def _merge_pairs(base: Located, later: Located, path: KeyPath) -> Located:
    """Merge key-value pairs. A later key replaces the earlier value even if it has no value itself."""
    base = as_table(base, path[-1])
    later = as_table(later, path[-1])
    if isinstance(base.value, dict) and isinstance(later.value, dict):
        return base.with_value(base.value | later.value)
    return _merge_by_type(base, later, path)


def _long_syntax_rule(convert: Callable[[Located], Located]) -> Rule:
    """Return a rule that converts both values from the short to the long syntax before the default merge."""
    return lambda base, later, path: _merge_by_type(convert(base), convert(later), path)


def _as_list(located: Located) -> Located:
    return located if isinstance(located.value, list) else located.with_value([located])


def _as_build(located: Located) -> Located:
    return located if isinstance(located.value, dict) else located.with_value({"context": located})


def _as_gpu_list(located: Located) -> Located:
    return locate([{"count": "all"}], located.source, located.line) if located.value == "all" else located


def _as_host_list(hosts: Located) -> Located:
    """Convert a table of hosts to a list, so that a later file adds addresses instead of replacing them."""
    if not isinstance(hosts.value, dict):
        return hosts
    pairs = [(name, address) for name, addresses in hosts.table().items() for address in _as_list(addresses).value]
    return hosts.with_value(
        [address.with_value(f"{name}={address.plain()}") for name, address in pairs if address.value is not None]
    )


def _merge_logging(base: Located, later: Located, path: KeyPath) -> Located:
    """Merge `logging`, dropping the earlier options if the driver changes."""
    base_driver = _plain_value_at(base, "driver")
    later_driver = _plain_value_at(later, "driver")
    if base_driver and later_driver and base_driver != later_driver:
        return later
    return _merge_by_type(base, later, path)


def _merge_address_pools(base: Located, later: Located, path: KeyPath) -> Located:
    """Return the pools of `later`. A pool whose subnet is also in `base` inherits that pool's settings."""
    if not isinstance(later.value, list):
        return later
    base_pools = {repr(_plain_value_at(pool, "subnet")): pool for pool in _as_list(base).value}
    pairs = ((base_pools.get(repr(_plain_value_at(pool, "subnet"))), pool) for pool in later.value)
    return later.with_value([_merge_by_type(old, new, (*path, "*")) if old else new for old, new in pairs])


def _append_new(base: Located, later: Located, path: KeyPath) -> Located:
    """Append the entries that `base` does not have. Repeats within either list stay."""
    if isinstance(base.value, list) and isinstance(later.value, list):
        earlier = [_with_project_path(item) for item in base.value]
        later = later.with_value([item for item in later.value if _with_project_path(item) not in earlier])
    return _merge_by_type(base, later, path)


def _with_project_path(item: Located) -> object:
    """Return the plain entry. Its `path`, if any, starts from the project, since files may be in other directories."""
    path = _plain_value_at(item, "path")
    if isinstance(path, str) and item.source.directory:
        item = item.with_entries(path=item.source.path(path))
    return item.plain()


def _exclusive_keys_rule(*keys: str) -> Rule:
    """Return the rule for a table that may set only one of `keys`: the later choice wins."""

    def rule(base: Located, later: Located, path: KeyPath) -> Located:
        values = {key: _plain_value_at(later, key) for key in keys}
        chosen = {key for key, value in values.items() if value and not is_false(value)}
        if chosen:
            base = base.without(*(set(keys) - chosen))
        return _merge_by_type(base, later, path)

    return rule


def _plain_value_at(located: Located, key: str) -> object:
    item = located.get(key)
    return item.plain() if item else None


def _rules_for_service_keys[T](rule: T, *keys: str) -> dict[str, T]:
    return {f"services.*.{key}": rule for key in keys}


_RULES: Mapping[str, Rule] = {
    **_rules_for_service_keys(_replace, "command", "entrypoint", "healthcheck.test"),
    **_rules_for_service_keys(_merge_pairs, "environment", "labels", "annotations", "sysctls", "deploy.labels"),
    **_rules_for_service_keys(_merge_pairs, "build.args", "build.labels", "build.additional_contexts", "build.ssh"),
    **_rules_for_service_keys(
        _long_syntax_rule(_as_list), "env_file", "label_file", "dns", "dns_opt", "dns_search", "tmpfs", "profiles"
    ),
    **_rules_for_service_keys(_long_syntax_rule(_as_host_list), "extra_hosts", "build.extra_hosts"),
    "services.*.depends_on": _long_syntax_rule(partial(as_table, key="depends_on")),
    "services.*.networks": _long_syntax_rule(partial(as_table, key="networks")),
    "services.*.build": _long_syntax_rule(_as_build),
    **_rules_for_service_keys(
        _append_new, "pre_start", "post_start", "pre_stop", "develop.watch", "deploy.resources.reservations.devices"
    ),
    "services.*.gpus": lambda base, later, path: _append_new(_as_gpu_list(base), _as_gpu_list(later), path),
    "services.*.logging": _merge_logging,
    f"services.*.{EXTENSION_KEY}": lambda base, later, _: merged(base, later, SERVICE),
    "*.*.labels": _merge_pairs,  # labels of networks, volumes, secrets, configs and nodes
    "networks": _long_syntax_rule(partial(as_table, key="networks")),
    "networks.*.ipam.config": _merge_address_pools,
    "volumes.*": _exclusive_keys_rule("external", "driver_opts"),
    "secrets.*": _exclusive_keys_rule("external", "file", "environment"),
    "configs.*": _exclusive_keys_rule("external", "file", "environment", "content"),
}


def _value_as_key(item: Located) -> str:
    return repr(item.plain())


def _volume_target(item: Located) -> str:
    """Return the path at which a volume, in the short or the long syntax, is mounted."""
    # In the short syntax, the target is the second field of `source:target:options`, or the only one.
    target = item.value.split(":")[:2][-1] if isinstance(item.value, str) else _plain_value_at(item, "target")
    return posixpath.normpath(str(target or _value_as_key(item)))


def _file_target(directory: str, item: Located) -> str:
    """Return the path of a secret or config in the container. A relative one starts from `directory`."""
    target = _plain_value_at(item, "target") or _plain_value_at(item, "source") or item.plain()
    return posixpath.normpath(posixpath.join(directory, str(target)))


def _file_path(item: Located) -> str:
    return posixpath.normpath(item.source.path(str(_plain_value_at(item, "path") or item.plain())))


_IDENTITIES: Mapping[str, Callable[[Located], str]] = {
    **_rules_for_service_keys(
        _value_as_key, "ports", "expose", "profiles", "cap_add", "cap_drop", "networks.*.link_local_ips"
    ),
    "services.*.volumes": _volume_target,
    "services.*.tmpfs": lambda item: posixpath.normpath(str(item.plain()).partition(":")[0]),
    "services.*.secrets": partial(_file_target, "/run/secrets"),
    "services.*.configs": partial(_file_target, "/"),
    "services.*.env_file": _file_path,
}
