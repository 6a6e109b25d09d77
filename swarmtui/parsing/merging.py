"""Merges a later file into an earlier one by Compose's rules.

Tables are joined key by key and lists one after the other, a plain value gives way. Commands are replaced whole. What Compose
lets one write as a table or as a list (`environment`, `labels`) is joined as a table. `!reset` takes a value away, `!override`
puts its own in the place of the old one.
"""

from __future__ import annotations

from swarmtui.parsing.located import Merge, Written, written

REPLACED = ("command", "entrypoint", "test", "profiles")
PAIRS = ("environment", "labels", "annotations", "args", "sysctls", "additional_contexts", "ssh")
NAMES = ("depends_on", "networks")  # a list of names, or a table by name
NAMED = (*NAMES, "services", "nodes")  # tables by names that are the user's own words
LISTS = ("env_file", "dns", "dns_search", "tmpfs", "label_file")  # or one text
UNIQUE = ("ports", "expose", "volumes", "secrets", "configs", "env_file", "profiles", "cap_add", "cap_drop")


def merged(base: Written, later: Written, key: str = "") -> Written:
    """`base` with what `later` says of it, at this key."""
    if later.merge is Merge.REPLACE:
        return Written(later.value, later.source, later.line)
    if later.value is None:
        return base
    if base.value is None or key in REPLACED:
        return later
    if key in PAIRS or key in NAMES:
        base, later = as_table(base, key), as_table(later, key)
    elif key == "extra_hosts":
        base, later = _host_list(base), _host_list(later)
    elif key in LISTS:
        base, later = _as_list(base), _as_list(later)
    if isinstance(base.value, dict) and isinstance(later.value, dict):
        return base.with_value(
            {**base.table(), **later.table()} if key in PAIRS else _joined(base, later, key in NAMED)
        )
    if isinstance(base.value, list) and isinstance(later.value, list):
        return base.with_value(_once_each(base.value + later.value) if key in UNIQUE else base.value + later.value)
    return later


def _joined(base: Written, later: Written, by_name: bool) -> dict[str, Written]:
    joined = dict(base.table())
    for name, item in later.table().items():
        if item.merge is Merge.REMOVE:
            joined.pop(name, None)
        elif name in joined:
            joined[name] = merged(joined[name], item, "" if by_name else name)
        else:
            joined[name] = item
    return joined


def as_table(one: Written, key: str) -> Written:
    """What was written as a list under a key of PAIRS or NAMES, as the table that says the same."""
    if not isinstance(one.value, list) or not all(isinstance(item.value, str) for item in one.value):
        return one
    table: dict[str, Written] = {}
    for item in one.value:
        if key in NAMES:
            table[item.value] = item.with_value(
                {"condition": written("service_started", item.source, item.line)} if key == "depends_on" else {}
            )
        else:
            name, equals, text = item.value.partition("=")
            table[name] = item.with_value(text if equals else None)
    return one.with_value(table)


def _as_list(one: Written) -> Written:
    return one if isinstance(one.value, list) else one.with_value([one])


def _host_list(hosts: Written) -> Written:
    """A host may have several addresses, so a later file adds to them."""
    if not isinstance(hosts.value, dict):
        return hosts
    pairs = [(name, one) for name, some in hosts.table().items() for one in _as_list(some).value]
    return hosts.with_value([one.with_value(f"{name}={one.plain()}") for name, one in pairs if one.value is not None])


def _once_each(items: list[Written]) -> list[Written]:
    """What is said again is said once."""
    kept: dict[str, Written] = {}
    for item in items:
        kept[repr(item.plain())] = item
    return list(kept.values())
