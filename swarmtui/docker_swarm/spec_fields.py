"""Lists the fields of a spec in the Engine API's JSON, to display or compare them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

Field = tuple[str, ...]
"""The keys that lead to a value in a spec."""


def leaves(value: Any, field: Field = ()) -> Iterator[tuple[Field, Any]]:
    """Each environment variable is a field of its own."""
    if isinstance(value, list) and field[-1] == "Env":
        value = dict(entry.partition("=")[::2] for entry in value)
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from leaves(inner, (*field, key))
    else:
        yield field, value


def value_text(value: Any) -> str:
    if value is None:
        return "(none)"
    return value if value and isinstance(value, str) else json.dumps(value, ensure_ascii=False)
