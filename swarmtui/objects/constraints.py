"""Evaluates placement constraints such as `node.labels.zone != c` (swarmkit manager/constraint).

The keys are node.id, node.hostname, node.ip (an address or a network), node.role, node.platform.os, node.platform.arch,
node.labels.NAME and engine.labels.NAME. Values are compared case-insensitively. As in Docker, a malformed constraint or
an unknown key matches no node, even with `!=`.
"""

import ipaddress
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any

from msgspec import Struct

from swarmtui.objects.records import Node
from swarmtui.objects.specs import Placement
from swarmtui.objects.states import NodeRole
from swarmtui.parsing.tables import typo_hint

_CONSTRAINT = re.compile(r"\s*([A-Za-z][\w.\-]*)\s*(==|!=)\s*(.*?)\s*")
_DOCKER_KEY = re.compile(r"[A-Za-z_][\w.-]+", re.ASCII)
_DOCKER_VALUE = re.compile(r"[\w\s:.*()?+\[\]\\^$|/-]+", re.ASCII)
_CONSTRAINT_KEYS = ("node.id", "node.hostname", "node.ip", "node.role", "node.platform.os", "node.platform.arch")
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}  # as a kernel and as an image names them
ZONE_LABEL = "zone"
NODE_LABELS = "node.labels."
ENGINE_LABELS = "engine.labels."


class Constraint(Struct, frozen=True):
    """A parsed constraint: the node's `key` must equal `value`, or differ from it if `must_equal` is false."""

    key: str
    value: str
    must_equal: bool

    def __str__(self) -> str:
        operator = "==" if self.must_equal else "!="
        return f"{self.key} {operator} {self.value}"


@lru_cache(maxsize=1024)
def parse_constraint(text: str) -> Constraint | None:
    """Parse a constraint. Return None if it is malformed."""
    match = _CONSTRAINT.fullmatch(text)
    if match is None:
        return None
    key, operator, value = match.groups()
    return Constraint(key=key, value=value, must_equal=operator == "==")


def check_constraint(text: str) -> str:
    """Validate a constraint such as `node.labels.zone != c`, and return it. Unlike Docker, reject unknown keys."""
    constraint = parse_constraint(text)
    if constraint is None or not constraint.value:
        raise ValueError(f'invalid constraint {text!r}: expected == or !=, as in "node.labels.zone != c"')
    key = constraint.key
    if key.lower() not in _CONSTRAINT_KEYS and not is_label_key(key):
        hint = typo_hint(key, [*_CONSTRAINT_KEYS, "node.labels.NAME"])
        raise ValueError(f"invalid constraint {text!r}: unknown key {key!r}; {hint}")
    if key.lower() == "node.role" and constraint.value.lower() not in tuple(NodeRole):
        raise ValueError(f"invalid constraint {text!r}: node.role must be manager or worker")
    return text


def check_can_match(text: str) -> None:
    """Raise ValueError if no node could ever meet the constraint.

    This allows more than `check_constraint`. For example, `node.labels.gpu !=` matches the nodes that have that label.
    """
    constraint = parse_constraint(text)
    if constraint is not None:
        key = constraint.key.lower()
        if key == "node.ip":
            try:
                ipaddress.ip_network(constraint.value, strict=False)
            except ValueError:
                raise ValueError(f"invalid constraint {text!r}: node.ip must be an address or a network") from None
        if is_label_key(key) or (key in _CONSTRAINT_KEYS and not constraint.must_equal):
            return
    check_constraint(text)


def why_docker_refuses(text: str) -> str:
    """Return why Docker refuses the constraint, with its right spelling if that is clear, or "" if it accepts it."""
    key, operator, value = text.partition("==" if "==" in text else "!=")
    if not operator:
        return "expected == or !="
    if _DOCKER_KEY.fullmatch(key.strip()) and _DOCKER_VALUE.fullmatch(value.strip()):
        return ""
    if advice := _spelling_advice(text):
        return advice
    if not _DOCKER_KEY.fullmatch(key.strip()):
        return "the key must be a name such as node.labels.zone"
    return "the value must be letters, digits, spaces or any of :-_.*()?+[]\\^$|/"


def _spelling_advice(text: str) -> str:
    """Correct quotes, an operator such as `!==`, and a list of values. Return "" for any other mistake."""
    constraint = parse_constraint(text)
    if constraint is None or not _DOCKER_KEY.fullmatch(constraint.key):
        return ""
    values = [value.strip(" \"'") for value in constraint.value.lstrip("=").split(",")]
    if not all(map(_DOCKER_VALUE.fullmatch, values)):
        return ""
    corrected = [repr(str(Constraint(constraint.key, value, constraint.must_equal))) for value in values]
    if len(corrected) == 1:
        return f"write {corrected[0]}"
    if constraint.must_equal:
        return f"write one value, as in {corrected[0]}, or give those nodes a common label"
    return f"write one constraint for each value: {' and '.join(corrected)}"


def spelling_warnings(constraints: Iterable[str]) -> Iterator[str]:
    """Warn of the constraints that Docker refuses. Earlier releases accepted them, so they are still applied."""
    for text in constraints:
        constraint = parse_constraint(text)
        if constraint is None:
            continue
        if reason := why_docker_refuses(text):
            yield (
                f"the constraint {text!r} compares with the exact text {constraint.value!r}, "
                f"and Docker would refuse it; {reason}"
            )


def is_label_key(key: str) -> bool:
    return any(key.lower().startswith(prefix) and len(key) > len(prefix) for prefix in (NODE_LABELS, ENGINE_LABELS))


def meets_placement(node: Node, placement: Placement) -> bool:
    if placement.other_fields and not _has_platform(node, placement.other_fields):
        return False
    return all(_meets_constraint(node, parse_constraint(text)) for text in placement.constraints)


def _has_platform(node: Node, fields: Mapping[str, Any]) -> bool:
    """Whether the node suits one of the platforms that Docker has found for the image (swarmkit's PlatformFilter)."""
    platforms = []
    for index in itertools.count():
        os = fields.get(f"Placement.Platforms.{index}.OS", "")
        architecture = fields.get(f"Placement.Platforms.{index}.Architecture", "")
        if not os and not architecture:
            break
        platforms.append((os, _ARCHITECTURES.get(architecture, architecture)))
    own = _ARCHITECTURES.get(node.description.architecture, node.description.architecture)
    return not platforms or any(os in ("", node.description.os) and name in ("", own) for os, name in platforms)


def _meets_constraint(node: Node, constraint: Constraint | None) -> bool:
    if constraint is None:
        return False
    if constraint.key.lower() == "node.ip":
        return _address_matches(node, constraint)
    node_value = node_attribute(node, constraint.key)
    if node_value is None:
        return False
    return (node_value.lower() == constraint.value.lower()) is constraint.must_equal


def node_attribute(node: Node, key: str) -> str | None:
    """Return the node's value for a constraint key: "" for a missing label, and None for an unknown key."""
    lowered = key.lower()
    if lowered.startswith(NODE_LABELS):
        return node.spec.labels.get(key[len(NODE_LABELS) :], "")
    if lowered.startswith(ENGINE_LABELS):
        return node.description.engine_labels.get(key[len(ENGINE_LABELS) :], "")
    match lowered:
        case "node.id":
            return node.id
        case "node.hostname":
            return node.description.hostname or node.spec.name
        case "node.role":
            return node.role.value
        case "node.platform.os":
            return node.description.os
        case "node.platform.arch":
            return node.description.architecture
    return None


def _address_matches(node: Node, constraint: Constraint) -> bool:
    text = node.status.address
    has_port = text.count(":") == 1 or "]:" in text  # Docker reports the address without a port.
    try:
        host = text.rpartition(":")[0].strip("[]") if has_port else text
        address = ipaddress.ip_address(host)
        network = ipaddress.ip_network(constraint.value, strict=False)
    except ValueError:
        return False
    return (address in network) is constraint.must_equal
