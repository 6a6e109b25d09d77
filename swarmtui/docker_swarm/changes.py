"""Changes the spec of a service or node by patching Docker's own JSON.

A spec is never rebuilt from our records, which would lose the fields we do not know. It is read without Docker's
defaults, because writing those back replaces every task. If Docker rejects a write as out of date, the write is
repeated only if nobody else changed the same fields. A write that times out is never repeated.
"""

import copy
from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.docker_swarm.spec_diff import ORDER, FieldChange, changed_fields
from swarmtui.docker_swarm.spec_fields import Field

ATTEMPTS_MAX = 5
OUT_OF_SEQUENCE = "update out of sequence"


class SwarmConflict(SwarmError):
    """Another client changed the same object first."""


@attrs.frozen
class SwarmChange:
    """A change to the service or node at the API path `path`.

    `seen` is the object's unredacted JSON as it was read. `values` has the new value of each field to change, or None
    to remove the field. With `is_rollback`, the change is a return to the previous spec. If it also has `values`, they
    apply to that spec, and Docker gets the result as an ordinary update.
    """

    path: str
    name: str
    seen: Mapping[str, Any] = attrs.field(repr=False)  # holds environment values
    values: Mapping[Field, Any] = attrs.field(factory=dict, repr=False)
    is_rollback: bool = False
    login: str = attrs.field(default="", repr=False)  # a registry login that replaces the service's, as its header

    def old_value(self, field: Field) -> Any:
        return _value_at(self.seen["Spec"], field)

    @property
    def is_needed(self) -> bool:
        return self.is_rollback or any(self.old_value(field) != value for field, value in self.values.items())

    def with_values(self, values: Mapping[Field, Any]) -> SwarmChange:
        return attrs.evolve(self, values={**self.values, **values})

    @property
    def new_spec(self) -> Mapping[str, Any]:
        """The unredacted spec after the change."""
        return self.applied_to(self.seen)

    def applied_to(self, current: Mapping[str, Any]) -> dict[str, Any]:
        return _patch_spec(current["PreviousSpec" if self.is_rollback else "Spec"], self.values)

    def describe(self) -> list[str]:
        """Return a line for each field that changes. Environment values are left out."""
        return [_describe_change(change) for change in changed_fields(self.seen["Spec"], self.new_spec)]


def _describe_change(change: FieldChange) -> str:
    is_variable = change.field[-2:-1] == ("Env",) and change.field[-1] != ORDER
    if not is_variable:
        return change.text
    if change.old is None:
        return f"{change.name}: added"
    if change.new is None:
        return f"{change.name}: removed"
    return f"{change.name}: changed"


async def begin_change(swarm: DockerSwarm, table: str, id: str, name: str) -> SwarmChange:
    """Read a service or node and return an empty change to it."""
    path = f"/{table}s/{id}"
    return SwarmChange(path, name, await swarm.get_for_update(path))


async def apply_change(swarm: DockerSwarm, change: SwarmChange) -> list[str]:
    """Write the change and return Docker's warnings. Raises SwarmConflict."""
    current = change.seen
    headers = {"X-Registry-Auth": change.login} if change.login else None
    for _ in range(ATTEMPTS_MAX):
        query = {"version": str(current["Version"]["Index"])}
        if change.is_rollback and change.values:
            query["registryAuthFrom"] = "previous-spec"
        elif change.is_rollback:
            query["rollback"] = "previous"
        try:
            answer = await swarm.post(f"{change.path}/update", query, change.applied_to(current), headers)
        except SwarmRefused as error:
            if OUT_OF_SEQUENCE not in str(error):
                raise
        else:
            return list((answer or {}).get("Warnings") or ())
        current = await swarm.get_for_update(change.path)
        if _has_conflict(change, current):
            break
    raise SwarmConflict(f"{change.name} was changed by someone else in the meantime; check it and try again")


def _has_conflict(change: SwarmChange, current: Mapping[str, Any]) -> bool:
    """Whether someone else has changed what this change would overwrite. `current` is the object as it is now."""
    if change.is_rollback:
        return any(current.get(key) != change.seen[key] for key in ("Spec", "PreviousSpec"))
    return any(_value_at(current["Spec"], field) != change.old_value(field) for field in change.values)


def _value_at(value: Any, field: Field) -> Any:
    for key in field:
        value = (value or {}).get(key)
    return value


def _patch_spec(spec: dict[str, Any], values: Mapping[Field, Any]) -> dict[str, Any]:
    spec = copy.deepcopy(spec)
    for (*parents, last), value in values.items():
        parent = spec
        for key in parents:
            parent[key] = parent.get(key) or {}
            parent = parent[key]
        if value is None:
            parent.pop(last, None)
        else:
            parent[last] = value
    return spec
