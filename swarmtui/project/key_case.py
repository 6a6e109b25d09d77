"""Lowercases a document's keys, so that merging, `extends`, profiles and validation all see one spelling."""

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import EXTENSION_KEY, KeyPath, find_by_path

_SERVICE_TABLES = (
    *("", ".build", ".extends", ".healthcheck", ".depends_on.*", ".networks.*", ".develop", ".develop.watch"),
    *(".volumes", ".ports", ".secrets", ".configs", ".env_file"),
    *(".deploy", ".deploy.restart_policy", ".deploy.placement", ".deploy.update_config", ".deploy.rollback_config"),
    *(".deploy.resources", ".deploy.resources.*"),
)
_TABLES = dict.fromkeys(
    (
        *("cluster", "raft", "include", "volumes.*", "volumes.*.external", "networks.*", "secrets.*", "configs.*"),
        *(service + path for service in ("services.*", f"services.*.{EXTENSION_KEY}") for path in _SERVICE_TABLES),
    ),
    True,
)
"""The tables whose keys are defined by the format. Others have the user's names, such as services and variables."""


def with_lowercase_keys(entry: Located, path: KeyPath = (), *, at_top: bool = False) -> Located:
    """Return the entry with the format's keys in lower case. The top level's are changed only with `at_top`."""
    if isinstance(entry.value, list):
        return entry.with_value([with_lowercase_keys(item, path) for item in entry.value])
    if not isinstance(entry.value, dict):
        return entry
    has_format_keys = at_top or find_by_path(_TABLES, path)
    table: dict[str, Located] = {}
    for written, item in entry.value.items():
        key = written.lower() if has_format_keys else written
        if key != written and (key in entry.value or key in table):
            key = written  # validation reports that it is defined twice
        table[key] = with_lowercase_keys(item, (*path, key))
    return entry.with_value(table)
