"""Reads the nodes of a cluster file, given as counts (n1, n2 and so on, managers first), by name, or both."""

from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.objects.notations import check_address, check_name
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.parsing.tables import FileTable, InvalidClusterFile, as_integer, describe_value

MANAGERS_MAX = 15
NODES_MAX = 100
ZONES = ("a", "b", "c")
RESERVED_NAMES = ("leader", "follower", "worker", "manager", "self")  # commands accept these in place of a node name

NODE_KEYS = ("role", "address", "availability", "labels")


@attrs.frozen(kw_only=True)
class NodeDefinition:
    """A node as the file defines it. If `address` is None, a free port is chosen when the node is created.

    `written` lists the keys that the file sets, with labels as `labels.KEY`. The other values are defaults for a new
    node and must not be applied to an existing one.
    """

    name: str
    role: NodeRole
    address: str | None = None
    availability: Availability = Availability.ACTIVE
    labels: Mapping[str, str] = frozendict()
    written: frozenset[str] = frozenset()


def named_tables(top: FileTable, key: str) -> list[tuple[str, Any]]:
    """Return the name and value of each table `[key.NAME]`."""
    value = top.raw(key, {})
    if not isinstance(value, dict):
        top.refuse(key, f"must contain tables such as [{key}.NAME], not {describe_value(value)}")
        return []
    return list(value.items())


def read_nodes(
    cluster: FileTable,
    top: FileTable,
    managers: int | None,
    workers: int | None,
    has_counts: bool,
    managers_default: int,
) -> tuple[NodeDefinition, ...]:
    """Read the nodes from the `[cluster]` table and the whole file, `top`. Raises InvalidClusterFile.

    `managers` and `workers` are the counts from the command line, if any. `has_counts` says whether that or the file
    gives a count. If not, the `[nodes.NAME]` tables list all nodes, provided that there are any.
    """
    tables = {
        key: FileTable(value, f"nodes.{key}", NODE_KEYS, top.problems) for key, value in named_tables(top, "nodes")
    }
    if tables and not has_counts:
        nodes = [_read_node(key, table, NodeRole.WORKER, {}) for key, table in tables.items()]
    else:
        nodes = _generate_nodes(cluster, tables, managers, workers, managers_default)
    if top.problems.errors:
        return tuple(nodes)  # further errors would only be consequences of the first
    manager_count = sum(node.role is NodeRole.MANAGER for node in nodes)
    if not 1 <= manager_count <= MANAGERS_MAX:
        hint = f"a cluster must have 1 to {MANAGERS_MAX}"
        if not manager_count:
            hint += '; set cluster.managers = 3, or role = "manager" under [nodes.NAME]'
        raise InvalidClusterFile("nodes", f"{manager_count} managers", hint)
    if len(nodes) > NODES_MAX:
        raise InvalidClusterFile("nodes", f"{len(nodes)} nodes", f"a cluster can have at most {NODES_MAX}")
    addresses = [node.address for node in nodes if node.address is not None]
    for node in nodes:
        if node.address is not None and addresses.count(node.address) > 1:
            top.problems.add(f"nodes.{node.name}.address", f"{node.address} is already used by another node")
            break
    return tuple(nodes)


def _generate_nodes(
    cluster: FileTable,
    tables: Mapping[str, FileTable],
    managers: int | None,
    workers: int | None,
    managers_default: int,
) -> list[NodeDefinition]:
    """Generate the nodes n1, n2 and so on, managers first, assigning the zones a, b and c in rotation."""
    managers = _count_with_override(
        "--managers", managers, cluster.integer("managers", managers_default, low=1, high=MANAGERS_MAX)
    )
    workers = _count_with_override("--workers", workers, cluster.integer("workers", 0, high=NODES_MAX))
    roles = [NodeRole.MANAGER] * managers + [NodeRole.WORKER] * workers
    generated = {f"n{number}": role for number, role in enumerate(roles, 1)}
    for name, table in tables.items():
        if name not in generated:
            problem = f"is not one of n1 to n{len(roles)} (managers = {managers}, workers = {workers})"
            raise InvalidClusterFile(table.path, problem, "omit managers and workers to name every node in [nodes]")
    nodes = []
    for position, (name, role) in enumerate(generated.items()):
        zone = {"zone": ZONES[position % len(ZONES)]}
        table = tables.get(name, FileTable({}, f"nodes.{name}", NODE_KEYS, cluster.problems))
        node = _read_node(name, table, role, zone)
        if node.role is not role:
            table.refuse("role", f"{node.role} contradicts the counts, which make {name} a {role}")
        nodes.append(node)
    return nodes


def _count_with_override(option: str, option_value: int | None, file_value: int) -> int:
    """Return the number of nodes that the option gives, or else the file's. Raises InvalidClusterFile."""
    if option_value is None:
        return file_value
    try:
        lowest, highest = (1, MANAGERS_MAX) if option == "--managers" else (0, NODES_MAX)
        return as_integer(option_value, lowest, highest)
    except ValueError as error:
        raise InvalidClusterFile(option, str(error)) from None


def _read_node(name: str, table: FileTable, role: NodeRole, labels: Mapping[str, str]) -> NodeDefinition:
    """Read one node's table. `role` and `labels` are the defaults."""
    try:
        check_name(name, "node name")
    except ValueError as error:
        raise InvalidClusterFile(table.path, str(error)) from None
    if name in RESERVED_NAMES:
        raise InvalidClusterFile(table.path, f"{name!r} is reserved and cannot be a node name")
    written_labels = table.pairs("labels")
    return NodeDefinition(
        name=name,
        role=table.choice("role", NodeRole, role),
        address=table.read("address", lambda value: check_address(str(value)), None),
        availability=table.choice("availability", Availability, Availability.ACTIVE),
        labels={**labels, **written_labels},
        written=frozenset((*(key for key in NODE_KEYS if key in table), *(f"labels.{key}" for key in written_labels))),
    )
