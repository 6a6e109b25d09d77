"""Parses the `develop.watch` rules of a service.

    path               the file or directory to watch
    action             restart: restart the service; rebuild: build its image first
                       sync: copy the files to `target` in a container (a process already sees them)
                       sync+restart, sync+exec: copy them, then restart or run `exec.command`
    initial_sync       copy all files below `path` when watching begins
    ignore, include    patterns as in a .gitignore, relative to `path`

A plain path is short for a restart rule: `develop.watch = ["src"]`.
"""

from collections.abc import Iterable, Mapping
from typing import Any

import attrs

from swarmtui.parsing.command_text import read_container_argv
from swarmtui.parsing.tables import FileTable, InvalidClusterFile, Problems, as_entries, as_scalar_text, describe_value

ACTIONS = {"restart": True, "rebuild": True, "sync+restart": True, "sync+exec": False, "sync": False}
"""Maps each action to whether it restarts the service."""

_EXEC_KEYS = ("command", "user", "privileged", "working_dir", "environment")
_KEYS = ("path", "action", "ignore", "include", "target", "initial_sync", "exec")


@attrs.frozen
class WatchRule:
    """A watch rule. `path` is relative to the project. Only a rule that copies files has a `target`."""

    path: str
    restarts: bool = True
    ignore: tuple[str, ...] = ()
    include: tuple[str, ...] = ()
    target: str = ""
    command: tuple[str, ...] = ()  # run in the container after copying, for `sync+exec`
    initial_sync: bool = False
    exec_flags: tuple[str, ...] = ()  # flags of `docker exec` for `command`
    exec_env: Mapping[str, str] = attrs.field(default=frozendict(), hash=False)


def watch_rules(tables: Mapping[str, Any]) -> dict[str, tuple[WatchRule, ...]]:
    """Return the watch rules by service, from a project's `tables`. Raises InvalidClusterFile."""
    problems = Problems()
    rules: dict[str, tuple[WatchRule, ...]] = {}
    services = tables.get("services")
    if not isinstance(services, dict):
        return {}
    for name, service in services.items():
        develop = service.get("develop") if isinstance(service, dict) else None
        watch = develop.get("watch") if isinstance(develop, dict) else None
        if watch is not None:
            key = f"services.{name}.develop.watch"
            with problems.collecting():
                rules[name] = _read_rules(watch, key, problems)
    if problems.errors:
        first, *others = problems.first_per_key()
        raise InvalidClusterFile(first.key, first.message, first.hint, others=tuple(others))
    return rules


def _read_rules(value: Any, key: str, problems: Problems) -> tuple[WatchRule, ...]:
    if not isinstance(value, list):
        raise InvalidClusterFile(key, f"must be a list of paths or rules, not {describe_value(value)}")
    return tuple(WatchRule(item) if isinstance(item, str) else _read_rule(item, key, problems) for item in value)


def _read_rule(value: Any, key: str, problems: Problems) -> WatchRule:
    table = FileTable(value, key, _KEYS, problems)
    action = table.read("action", _parse_action, "restart")
    hook = table.table("exec", _EXEC_KEYS)
    return WatchRule(
        table.text("path"),
        ACTIONS[action],
        table.read("ignore", _parse_patterns, ()),
        table.read("include", _parse_patterns, ()),
        table.text("target", "") if action.startswith("sync") else "",
        hook.read("command", read_container_argv, ()),
        table.flag("initial_sync", False),
        _exec_flags(hook),
        hook.pairs("environment"),
    )


def _exec_flags(hook: FileTable) -> tuple[str, ...]:
    flags = [("--user", hook.read("user", as_scalar_text, "")), ("--workdir", hook.text("working_dir", ""))]
    if hook.flag("privileged", False):
        flags.append(("--privileged", "true"))
    return tuple(f"{flag}={value}" for flag, value in flags if value)


def _parse_action(value: Any) -> str:
    if not isinstance(value, str) or value not in ACTIONS:
        raise ValueError(f"must be one of {', '.join(ACTIONS)}, not {describe_value(value)}")
    return value


def _parse_patterns(value: Any) -> tuple[str, ...]:
    patterns = value if isinstance(value, list) else [value]
    return tuple(as_entries(patterns))


def effective_rules(rules: Iterable[WatchRule], *, is_container: bool) -> tuple[WatchRule, ...]:
    """Nothing is copied for a process, which reads the project's files directly."""
    if not is_container:
        rules = (attrs.evolve(rule, target="") for rule in rules)
    return tuple(rule for rule in rules if rule.restarts or rule.target)
