"""Restricts a service or a top-level definition to what `stack_schema` lists."""

from __future__ import annotations

from typing import Any

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import OWN_KEY
from swarmtui.parsing.tables import describe_value, error_at
from swarmtui.project.export.stack_schema import KEPT_WHEN_EMPTY, SHORT_FORMS, TEXT_TABLES, Shape
from swarmtui.project.export.translation import Translation
from swarmtui.project.normalize.containers import as_items


def keep_supported(one: Located, shape: Shape, key: str, how: Translation) -> Any:
    """Return the part of a value that fits `shape`, and list the omitted keys in one note."""
    left_out: list[str] = []
    value = _fit_to_shape(one, shape, key, left_out)
    if left_out:
        keys = ", ".join(dict.fromkeys(path.removeprefix(f"{key}.") for path in left_out))
        how.notes.append(f"{key.removeprefix('services.')}: left out keys that Docker Swarm does not support: {keys}")
    return value


def _fit_to_shape(one: Located, shape: Shape, key: str, left_out: list[str]) -> Any:
    """Fit a value to `shape`, adding omitted keys to `left_out`. Raises InvalidClusterFile for a wrong type."""
    if isinstance(shape, list):
        takes_text = key.endswith(SHORT_FORMS)
        return [
            item.value if takes_text and isinstance(item.value, str) else _fit_to_shape(item, shape[0], key, left_out)
            for item in as_items(one)
        ]
    if not isinstance(shape, dict):
        try:
            return shape(_plain_keeping_empty_values(one) if key.endswith(TEXT_TABLES) else one.plain())
        except (ValueError, TypeError) as error:
            raise error_at(one, key, str(error)) from None
    if one.value is not None and not isinstance(one.value, dict):
        raise error_at(one, key, f"must be a table, not {describe_value(one.plain())}")
    fitted = {}
    for name, item in one.table().items():
        if "*" in shape:
            fitted[name] = _fit_to_shape(item, shape["*"], f"{key}.{name}", left_out)
        elif name == OWN_KEY:
            left_out += [f"{key}.{name}.{own}" for own in item.table()]
        elif name not in shape:
            left_out += [] if name.startswith("x-") else [f"{key}.{name}"]
        elif item.value is not None:
            value = _fit_to_shape(item, shape[name], f"{key}.{name}", left_out)
            if value not in ({}, []) or (item.value in ({}, []) and name in KEPT_WHEN_EMPTY):
                fitted[name] = value
    return fitted


def _plain_keeping_empty_values(one: Located) -> Any:
    return {name: item.plain() for name, item in one.value.items()} if isinstance(one.value, dict) else one.plain()
