"""Lists the fields in which two specs differ. It compares the real values, and returns only redacted ones."""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any

import attrs

from swarmtui.docker_swarm.redaction import credentials_in, redacted, replaced_credentials
from swarmtui.docker_swarm.spec_fields import Field, field_name, value_text

ORDER = "(order)"  # the last key of a pseudo-field that stands for the order of a list's items
NO_VALUE = "(no value)"  # stands for the value of a variable that is listed without `=`

_ITEM_KEYS: dict[str, Callable[[Any], str]] = {
    "Env": lambda entry: entry.partition("=")[0],
    "Mounts": lambda mount: f"[{mount.get('Target')}]",
    "Secrets": lambda secret: f"[{secret.get('File', {}).get('Name')}]",
    "Configs": lambda config: f"[{config.get('File', {}).get('Name', 'runtime')}]",
    "Networks": lambda network: f"[{network.get('Target')}]",
    "Ports": lambda port: f"[{port.get('TargetPort')}/{port.get('Protocol')}]",
    "Ulimits": lambda limit: f"[{limit.get('Name')}]",
}
"""The lists that are compared item by item, each with a way to name its items."""


@attrs.frozen
class FieldChange:
    """A field that differs. A value of None means that the field is absent."""

    field: Field
    old: Any
    new: Any

    @property
    def name(self) -> str:
        return field_name(self.field)

    @property
    def text(self) -> str:
        return f"{self.name}: {value_text(self.field, self.old)} -> {value_text(self.field, self.new)}"


def changed_fields(
    old: Mapping[str, Any], new: Mapping[str, Any], also_hide: Collection[str] = ()
) -> list[FieldChange]:
    """Return the changed fields, redacted. `also_hide` lists credentials besides those found in the specs."""
    if old == new:
        return []
    also_hide = {*also_hide, *credentials_in([old, new])}
    changes = _redacted_changes(old, new, also_hide)
    # A value that a credential has replaced is the old credential, even if no pattern matches it, so hide it too.
    old_credentials = {*replaced_credentials(change.old, change.new) for change in changes}
    return _redacted_changes(old, new, also_hide | old_credentials) if old_credentials else changes


def _redacted_changes(old: Mapping[str, Any], new: Mapping[str, Any], also_hide: Collection[str]) -> list[FieldChange]:
    redacted_old, redacted_new = redacted([old, new], also_hide)
    return list(_compare((), (old, new), (redacted_old, redacted_new)))


def _compare(field: Field, values: tuple[Any, Any], redacted_values: tuple[Any, Any]) -> Iterator[FieldChange]:
    """Yield the changes at or below `field`. Both pairs are (old, new): one is compared, and the other is shown."""
    if values[0] == values[1]:
        return
    old, new = (_children_by_key(field, value) for value in values)
    shown_old, shown_new = (_children_by_key(field, value) for value in redacted_values)
    if not old and not new:
        yield FieldChange(field, *redacted_values)
        return
    for key in sorted(old.keys() | new.keys()):
        yield from _compare((*field, key), (old.get(key), new.get(key)), (shown_old.get(key), shown_new.get(key)))
    is_reordered = [key for key in old if key in new] != [key for key in new if key in old]
    if is_reordered and isinstance(values[0], list):  # Docker also replaces tasks if only the order changes
        old_order = [key.strip("[]") for key in shown_old]
        new_order = [key.strip("[]") for key in shown_new]
        yield FieldChange((*field, ORDER), old_order, new_order)


def _children_by_key(field: Field, value: Any) -> Mapping[str, Any]:
    """Return an object's values by key, or a list's items by name. Return {} for any other value."""
    if isinstance(value, Mapping):
        return value
    if not isinstance(value, list) or field[-1] not in _ITEM_KEYS:
        return {}
    children = {}
    uses = Counter[str]()
    for item in value:
        key = _ITEM_KEYS[field[-1]](item)
        uses[key] += 1
        if uses[key] > 1:
            key = f"{key}#{uses[key]}"
        if not isinstance(item, str):
            children[key] = item
        elif "=" in item:
            children[key] = item.partition("=")[2]
        else:
            children[key] = NO_VALUE
    return children
