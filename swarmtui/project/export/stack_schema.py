"""Lists the keys and types that `docker stack deploy` accepts (Compose file version 3).

A shape is a dict of shapes ("*" matches any key), a list of one shape, or a function that reads a plain value.
"""

from collections.abc import Callable
from typing import Any

from swarmtui.objects.quantities import format_duration_ns, parse_duration_ns, parse_size_bytes
from swarmtui.objects.secret_references import parse_mode
from swarmtui.objects.states import FailureAction, RestartCondition, UpdateOrder
from swarmtui.parsing.command_text import read_container_argv
from swarmtui.parsing.tables import as_choice, as_integer, describe_value
from swarmtui.parsing.tables import as_scalar_text as text
from swarmtui.project.compose.modes import check_mode
from swarmtui.project.export.docker_readings import Unquoted

Shape = dict[str, Any] | list[Any] | Callable[[Any], Any]

VERSION = "3.9"  # docker 20.10
LATER_VERSIONS = {"oom_score_adj": "3.13", "driver_opts": "3.13", "start_interval": "3.12"}
"""The minimum file version for each newer key of a service, its health check or its networks, newest first."""

TEXT_TABLES = ("environment", "labels", "sysctls", "options", "driver_opts")
"""Tables in which Docker converts numbers to strings."""

KEPT_WHEN_EMPTY = (
    *("healthcheck", "logging", "bind", "tmpfs", "driver_opts", "dns", "dns_search"),
    *("update_config", "rollback_config", "restart_policy", "limits", "reservations"),
)
"""Keys for which an empty value gives a different spec than a missing one."""


def _unquoted_to_number(value: Any) -> Any:
    number = value.number() if isinstance(value, Unquoted) else None
    return value if number is None else number


def read_integer(value: Any) -> int:
    return as_integer(_unquoted_to_number(value), -(2**63), 2**63 - 1)


def read_flag(value: Any) -> bool:
    word = str(value).lower()
    if word not in ("true", "false", "yes", "no"):
        raise ValueError(f"must be true or false, not {describe_value(value)}")
    return word in ("true", "yes")


def read_duration(value: Any) -> str:
    return format_duration_ns(parse_duration_ns(value))


def read_size(value: Any) -> str:
    count = parse_size_bytes(_unquoted_to_number(value))
    mebibytes, rest = divmod(count, 2**20)
    return str(count) if rest else f"{mebibytes}M"


def read_argv(value: Any) -> list[str]:
    return list(read_container_argv(value))


def read_as_text(value: Any) -> Any:
    """Read a string, or a list or table of strings, keeping its form."""
    if isinstance(value, dict):
        return {key: item or "" for key, item in _read_variables(value).items()}
    return [text(item) for item in value] if isinstance(value, list) else text(value)


def _read_variables(table: Any) -> Any:
    return {key: None if item is None else _table_value(item) for key, item in table.items()}


def _table_value(value: Any) -> str:
    """Read a table value as text. Numbers are marked `Unquoted`, because Docker may rewrite them."""
    is_number = isinstance(value, Unquoted) or type(value) is int
    return Unquoted(value) if is_number else text(value)


def _read_file_mode(value: Any) -> int:
    return as_integer(read_integer(value), 0, 0o7777) if isinstance(value, int | Unquoted) else parse_mode(value)


def choice_reader(choices: Any) -> Callable[[Any], str]:
    return lambda value: str(as_choice(value, choices).value)


def _read_hosts(value: Any) -> Any:
    """Read `extra_hosts`, converting Compose's `name=address` to `name:address`."""
    return [text(item).replace("=", ":", 1) for item in value] if isinstance(value, list) else read_as_text(value)


def _read_ulimit(value: Any) -> Any:
    if not isinstance(value, dict):
        return read_integer(value)
    return {key: read_integer(value.get(key)) for key in ("soft", "hard")}


def _read_external(value: Any) -> Any:
    return read_as_text(value) if isinstance(value, dict) else read_flag(value)


_UPDATE = {
    "parallelism": read_integer,
    "delay": read_duration,
    "failure_action": choice_reader(FailureAction),
    "monitor": read_duration,
    "max_failure_ratio": lambda value: float(text(value)),
    "order": choice_reader(UpdateOrder),
}
_DEPLOY = {
    "mode": check_mode,
    "replicas": read_integer,
    "endpoint_mode": text,
    "labels": read_as_text,
    "update_config": _UPDATE,
    "rollback_config": _UPDATE,
    "restart_policy": {
        "condition": choice_reader(RestartCondition),
        "delay": read_duration,
        "max_attempts": read_integer,
        "window": read_duration,
    },
    "placement": {"constraints": [text], "preferences": [{"spread": text}], "max_replicas_per_node": read_integer},
    "resources": {
        "limits": {"cpus": text, "memory": read_size, "pids": read_integer},
        "reservations": {
            "cpus": text,
            "memory": read_size,
            "generic_resources": [{"discrete_resource_spec": {"kind": text, "value": read_integer}}],
        },
    },
}
_REFERENCE = {"source": text, "target": text, "uid": text, "gid": text, "mode": _read_file_mode}
_MOUNT = {
    **dict.fromkeys(("type", "source", "target", "consistency"), text),
    "read_only": read_flag,
    "bind": {"propagation": text},
    "volume": {"nocopy": read_flag, "subpath": text},
    "tmpfs": {"size": lambda value: parse_size_bytes(_unquoted_to_number(value))},
}
SERVICE: dict[str, Any] = {
    **dict.fromkeys(("image", "hostname", "isolation", "stop_signal", "user", "working_dir"), text),
    **dict.fromkeys(("init", "read_only", "stdin_open", "tty"), read_flag),
    **dict.fromkeys(("labels", "sysctls", "credential_spec"), read_as_text),
    "environment": _read_variables,
    **{key: [text] for key in ("cap_add", "cap_drop", "dns", "dns_search")},
    "command": read_argv,
    "entrypoint": read_argv,
    "extra_hosts": _read_hosts,
    "stop_grace_period": read_duration,
    "oom_score_adj": read_integer,
    "healthcheck": {
        "test": read_as_text,
        "disable": read_flag,
        "retries": read_integer,
        **dict.fromkeys(("interval", "timeout", "start_period", "start_interval"), read_duration),
    },
    "logging": {"driver": text, "options": read_as_text},
    "networks": {"*": {"aliases": [text], "driver_opts": read_as_text}},
    "ports": [{"target": read_integer, "published": read_integer, "protocol": text, "mode": text}],
    "ulimits": {"*": _read_ulimit},
    "volumes": [_MOUNT],
    "secrets": [_REFERENCE],
    "configs": [_REFERENCE],
    "deploy": _DEPLOY,
}
SHORT_FORMS = ("ports", "volumes", "secrets", "configs")
"""Lists whose items may be strings instead of tables."""

_DECLARATION = {"name": text, "external": _read_external, "labels": read_as_text}
_DECLARATION_WITH_DRIVER = {**_DECLARATION, "driver": text, "driver_opts": read_as_text}
DECLARED: dict[str, dict[str, Any]] = {
    "networks": {
        **_DECLARATION_WITH_DRIVER,
        "internal": read_flag,
        "attachable": read_flag,
        "ipam": {"driver": text, "config": [{"subnet": text}]},
    },
    "volumes": _DECLARATION_WITH_DRIVER,
    "secrets": {**_DECLARATION_WITH_DRIVER, "file": text, "template_driver": text},
    "configs": {**_DECLARATION, "file": text, "template_driver": text},
}
"""The top-level definitions that services refer to by name."""
