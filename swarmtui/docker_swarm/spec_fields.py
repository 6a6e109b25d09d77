"""Lists the fields of a spec in the Engine API's JSON, to display or compare them."""

import json
import shlex
from collections.abc import Iterator
from typing import Any

from swarmtui.objects.quantities import SECOND_NS

Field = tuple[str, ...]
"""The keys that lead to a value in a spec."""

IMPLIED = ("TaskTemplate", "ContainerSpec")  # the usual prefix of a field's path
DURATIONS = ("Delay", "Monitor", "Window", "StopGracePeriod", "Interval", "Timeout", "StartPeriod", "StartInterval")


def leaf_fields(value: Any, field: Field = ()) -> Iterator[tuple[Field, Any]]:
    """Yield each field with its value. Each environment variable is a field of its own."""
    if isinstance(value, list) and field[-1] == "Env":
        value = dict(entry.partition("=")[::2] for entry in value)
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from leaf_fields(inner, (*field, key))
    else:
        yield field, value


def field_name(field: Field) -> str:
    """Return a field's name for display, without the usual prefix: `Image`, or `Mounts[/data].Source`."""
    if field[:3] == (*IMPLIED, "Labels"):
        return ".".join(field[1:])  # keep the prefix, to tell container labels from service labels
    leading_keys = [key for key in field[:2] if key not in IMPLIED]
    return ".".join([*leading_keys, *field[2:]]).replace(".[", "[")


def value_text(field: Field, value: Any) -> str:
    """Format a value on one line, escaping invisible characters."""
    if value is None:
        return "(none)"
    if field[-1] in DURATIONS and isinstance(value, int):
        return f"{value / SECOND_NS:g}s"
    if field[-1] in ("Command", "Args") and isinstance(value, list) and value:
        text = shlex.join(value)
    elif isinstance(value, str) and value and value == value.strip():
        text = value
    else:
        text = json.dumps(value, ensure_ascii=False)
    return text if text.isprintable() else json.dumps(value)
