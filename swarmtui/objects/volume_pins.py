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
RESTORE_RUNBOOK = 'the runbook "Back up and restore a volume"'
NODE_IDENTITIES = ("node.id", "node.hostname")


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


def names_its_node(spec: ServiceSpec) -> bool:
    """Whether its own constraints allow only one machine. A role or a label does not, since more nodes may get it."""
    constraints = filter(None, map(parse_constraint, spec.task_template.placement.constraints))
    return any(constraint.must_equal and constraint.key.lower() in NODE_IDENTITIES for constraint in constraints)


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


def without_volumes(node: Node, keys: Iterable[str]) -> Node:
    removed = set(map(label_of, keys))
    labels = {label: value for label, value in node.spec.labels.items() if label not in removed}
    return attrs.evolve(node, spec=attrs.evolve(node.spec, labels=labels))


def label_command(*keys: str, node_name: str = "NODE") -> str:
    options = " ".join(f"--label-add {label_of(key)}={LABEL_VALUE}" for key in keys)
    return f"swarmtui node update {options} {node_name}"


def unlabel_command(*keys: str, node_name: str) -> str:
    options = " ".join(f"--label-rm {label_of(key)}" for key in keys)
    return f"swarmtui node update {options} {node_name}"


def pin_command(*keys: str, service_name: str) -> str:
    options = " ".join(f"--constraint-add {pin_of(key)}" for key in keys)
    return f"swarmtui service update {options} {service_name}"
