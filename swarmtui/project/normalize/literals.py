"""Preserves Compose values that `cluster.toml` would read differently: `{{ }}` and labels without a value."""

from collections.abc import Callable
from contextlib import suppress

from swarmtui.objects.templates import escape_unknown_templates
from swarmtui.parsing.command_text import read_argv, read_container_argv
from swarmtui.parsing.located import Located


def preserve_literals(service: Located, *, is_container: bool) -> Located:
    """Escape literal braces and turn null labels into "". Call this after interpolation, which may add braces."""
    split = read_container_argv if is_container else read_argv
    for path, rewrite in (
        ("command", lambda command: _escape_command(command, split)),
        ("entrypoint", lambda command: _escape_command(command, split)),
        ("environment", _escape_environment),
        ("working_dir", _escape),
        ("healthcheck.test", _escape),
        ("healthcheck.http", _escape),
        ("labels", _null_labels_as_empty),
        ("deploy.labels", _null_labels_as_empty),
    ):
        service = _rewrite_at(service, path, rewrite)
    return service


def _rewrite_at(table: Located, path: str, rewrite: Callable[[Located], Located]) -> Located:
    key, _, rest = path.partition(".")
    if (item := table.get(key)) is None:
        return table
    return table.with_entries(**{key: _rewrite_at(item, rest, rewrite) if rest else rewrite(item)})


def _escape(item: Located) -> Located:
    if isinstance(item.value, dict):
        return item.with_value({key: _escape(value) for key, value in item.value.items()})
    if isinstance(item.value, list):
        return item.with_value([_escape(value) for value in item.value])
    return item.with_value(escape_unknown_templates(item.value)) if isinstance(item.value, str) else item


def _escape_command(command: Located, split: Callable[[str], tuple[str, ...]]) -> Located:
    """Escape a command. A string is split first, because splitting later would remove the escape's quotes."""
    if not isinstance(command.value, str):
        return _escape(command)
    with suppress(ValueError):  # reported when the command is parsed
        words = split(command.value)
        if any(escape_unknown_templates(word) != word for word in words):
            return _escape(command.with_value([command.with_value(word) for word in words]))
    return command


def _escape_environment(environment: Located) -> Located:
    if isinstance(environment.value, list):
        environment = environment.with_value([_escape_inherited_value(entry) for entry in environment.value])
    return _escape(environment)


def _escape_inherited_value(entry: Located) -> Located:
    """Turn `NAME` into `NAME=value` if its value in the shell needs escaping."""
    value = entry.source.environment.get(str(entry.value), "")
    return entry if escape_unknown_templates(value) == value else entry.with_value(f"{entry.value}={value}")


def _null_labels_as_empty(labels: Located) -> Located:
    empty = {key: item.with_value("") for key, item in labels.table().items() if item.value is None}
    return labels.with_value(labels.table() | empty) if empty else labels
