"""Names the label and the constraint that keep a service of a Docker swarm on the node with its local volume.

The node has the label `swarmtui.volume.NAME=yes`. A *pin* is the constraint that asks for that label. Everywhere in the
code, a volume's *key* is the NAME in its label.
"""

from collections.abc import Iterable, Sequence

import attrs

from swarmtui.objects.constraints import NODE_LABELS, parse_constraint
from swarmtui.objects.records import Node
from swarmtui.objects.specs import ServiceSpec

LABEL_PREFIX = "swarmtui.volume."
LABEL_VALUE = "yes"
MOVE_RUNBOOK = 'the runbook "Move a volume"'


def label_of(key: str) -> str:
    return LABEL_PREFIX + key


def pin_of(key: str) -> str:
    return f"{NODE_LABELS}{label_of(key)}=={LABEL_VALUE}"


def pinned_key(text: str) -> str:
    """Return the key of the volume for which this constraint asks, or "" if it is no pin."""
    constraint = parse_constraint(text)
    if constraint is None or not constraint.must_equal or constraint.value.lower() != LABEL_VALUE:
        return ""
    prefix = NODE_LABELS + LABEL_PREFIX
    return constraint.key.removeprefix(prefix) if constraint.key.startswith(prefix) else ""


def pinned_keys(constraints: Iterable[str]) -> list[str]:
    return list(filter(None, map(pinned_key, constraints)))


def without_pins(constraints: Iterable[str]) -> list[str]:
    return [text for text in constraints if not pinned_key(text)]


def with_pins(constraints: Sequence[str], keys: Iterable[str]) -> list[str]:
    """Return the constraints, and after them the pins that they lack."""
    missing = set(keys).difference(pinned_keys(constraints))
    return [*constraints, *map(pin_of, sorted(missing))]


def with_constraints(spec: ServiceSpec, constraints: Iterable[str]) -> ServiceSpec:
    placement = attrs.evolve(spec.task_template.placement, constraints=tuple(constraints))
    return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, placement=placement))


def has_volume(node: Node, key: str) -> bool:
    return node.spec.labels.get(label_of(key), "").lower() == LABEL_VALUE


def volumes_of(node: Node) -> list[str]:
    """Return the keys of the volumes that the node's labels record."""
    keys = (label.removeprefix(LABEL_PREFIX) for label in node.spec.labels if label.startswith(LABEL_PREFIX))
    return sorted(key for key in keys if has_volume(node, key))


def with_volumes(node: Node, keys: Iterable[str]) -> Node:
    labels = {**node.spec.labels, **dict.fromkeys(map(label_of, keys), LABEL_VALUE)}
    return attrs.evolve(node, spec=attrs.evolve(node.spec, labels=labels))


def label_command(key: str, node_name: str = "NODE") -> str:
    return f"swarmtui node update --label-add {label_of(key)}={LABEL_VALUE} {node_name}"
