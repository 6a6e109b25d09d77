"""Docker's `--filter key=value`: values of one key are alternatives, but all labels and different keys must match."""

from collections.abc import Callable, Iterable, Mapping, Sequence

from swarmtui.commands.cluster.query.container_state import ContainerState
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import NodeRole
from swarmtui.parsing.tables import typo_hint

VALID_VALUES: Mapping[str, tuple[str, ...]] = {
    "role": tuple(NodeRole),
    "membership": ("accepted", "pending"),
    "mode": ("replicated", "global", "replicated-job", "global-job"),
    "desired-state": ("running", "shutdown", "accepted", "ready", "complete", "remove"),
    "status": tuple(ContainerState),
}
"""The valid values by filter key. Other values are rejected, because a typo would silently match nothing."""

type Match[T] = Callable[[T, str], bool]


def parse_filter(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals or not key.strip():
        raise ValueError(f"invalid filter {text!r}: expected KEY=VALUE")
    return key.strip().lower(), value.strip()


def apply_filters[T](
    objects: Iterable[T], filters: Iterable[tuple[str, str]], matches: Mapping[str, Match[T]]
) -> list[T]:
    """Return the objects that match the filters. Raises WrongUsage for an unknown key or an impossible value."""
    values_by_key: dict[str, list[str]] = {}
    for key, value in filters:
        if key not in matches:
            raise WrongUsage(f"invalid filter {key!r}; {typo_hint(key, sorted(matches))}")
        if key in VALID_VALUES:
            value = value.lower()
            if value not in VALID_VALUES[key]:
                raise WrongUsage(f"invalid filter '{key}={value}'; {typo_hint(value, VALID_VALUES[key])}")
        values_by_key.setdefault(key, []).append(value)

    def is_match(item: T, key: str) -> bool:
        combine = all if key.endswith("label") else any
        return combine(matches[key](item, value) for value in values_by_key[key])

    return [item for item in objects if all(is_match(item, key) for key in values_by_key)]


def label_matches(labels: Mapping[str, str], label_filter: str) -> bool:
    """Whether the labels match a filter such as `tier=front`, or `tier` for any value."""
    key, equals, value = label_filter.partition("=")
    return key in labels and (not equals or labels[key] == value)


NODE_FILTERS: Mapping[str, Match[Node]] = {
    "id": lambda node, value: node.id.startswith(value),
    "name": lambda node, value: node.name.startswith(value),
    "role": lambda node, value: value in (node.role, node.spec.role),
    "membership": lambda node, value: value == "accepted",
    "node.label": lambda node, value: label_matches(node.spec.labels, value),
    "label": lambda node, value: label_matches(node.spec.labels, value),
}

SERVICE_FILTERS: Mapping[str, Match[Service]] = {
    "id": lambda service, value: service.id.startswith(value),
    "name": lambda service, value: service.name.startswith(value),
    "label": lambda service, value: label_matches(service.spec.labels, value),
    "mode": lambda service, value: value == service.mode.WORD,
}


def task_filters(task_names: Mapping[str, str], node_names: Mapping[str, str]) -> Mapping[str, Match[Task]]:
    """Return the filters for tasks. The arguments map task IDs and node IDs to names."""
    known_names = set(node_names.values())

    def on_node(task: Task, value: str) -> bool:
        if value in known_names:  # another node's ID may begin with this name
            return value == node_names.get(task.node_id)
        if not value:
            return not task.node_id
        return task.node_id.startswith(value)

    return {
        "id": lambda task, value: task.id.startswith(value),
        "name": lambda task, value: task_names[task.id].startswith(value),
        "node": on_node,
        "desired-state": lambda task, value: task.desired_state.name.lower() == value,
        "label": lambda task, value: label_matches(task.spec.container_spec.labels, value),
    }


def has_filter(filters: Sequence[tuple[str, str]], key: str) -> bool:
    return any(name == key for name, _ in filters)
