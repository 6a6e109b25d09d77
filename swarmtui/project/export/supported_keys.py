"""Restricts a service or a top-level definition to what `stack_schema` lists."""

from typing import Any

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import EXTENSION_KEY
from swarmtui.parsing.tables import describe_value, error_at
from swarmtui.project.export.stack_schema import KEPT_WHEN_EMPTY, SHORT_FORMS, TEXT_TABLES, Shape
from swarmtui.project.export.translation import Translation
from swarmtui.project.normalize.containers import as_items


def drop_unsupported(entry: Located, shape: Shape, key: str, translation: Translation) -> Any:
    """Return the part of a value that fits `shape`, and list the omitted keys in one note."""
    left_out: list[str] = []
    value = _fit_to_shape(entry, shape, key, left_out)
    if left_out:
        keys = ", ".join(dict.fromkeys(path.removeprefix(f"{key}.") for path in left_out))
        translation.notes.append(
            f"{key.removeprefix('services.')}: left out keys that Docker Swarm does not support: {keys}"
        )
    return value


def _fit_to_shape(entry: Located, shape: Shape, key: str, left_out: list[str]) -> Any:
    """Fit a value to `shape`, adding omitted keys to `left_out`. Raises InvalidClusterFile for a wrong type."""
    if isinstance(shape, list):
        takes_text = key.endswith(SHORT_FORMS)
        return [
            item.value if takes_text and isinstance(item.value, str) else _fit_to_shape(item, shape[0], key, left_out)
            for item in as_items(entry)
        ]
    if not isinstance(shape, dict):
        try:
            value = _plain_keeping_empty_values(entry) if key.endswith(TEXT_TABLES) else entry.plain()
            return shape(value)
        except (ValueError, TypeError) as error:
            raise error_at(entry, key, str(error)) from None
    if entry.value is not None and not isinstance(entry.value, dict):
        raise error_at(entry, key, f"must be a table, not {describe_value(entry.plain())}")
    fitted = {}
    for name, item in entry.table().items():
        if "*" in shape:
            fitted[name] = _fit_to_shape(item, shape["*"], f"{key}.{name}", left_out)
        elif name == EXTENSION_KEY:
            left_out += [f"{key}.{name}.{subkey}" for subkey in item.table()]
        elif name not in shape:
            if not name.startswith("x-"):
                left_out.append(f"{key}.{name}")
        elif item.value is not None:
            value = _fit_to_shape(item, shape[name], f"{key}.{name}", left_out)
            is_empty = value in ({}, [])
            is_empty_on_purpose = item.value in ({}, []) and name in KEPT_WHEN_EMPTY
            if not is_empty or is_empty_on_purpose:
                fitted[name] = value
    return fitted


def _plain_keeping_empty_values(entry: Located) -> Any:
    if isinstance(entry.value, dict):
        return {name: item.plain() for name, item in entry.value.items()}
    return entry.plain()
