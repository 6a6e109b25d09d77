"""The commands that repair a Docker swarm's managers: after a lost quorum, and for one that is down or left out.

The commands name a node by its ID, because Docker allows two nodes to have the same host name.
"""

import shlex
from collections.abc import Mapping, Sequence

from msgspec import Struct

from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeRole, NodeState

DEFAULT_PORT = "2377"


class SwarmFacts(Struct, frozen=True):
    """What only a Docker swarm has."""

    context: str  # the Docker context that has answered
    node_id: str  # of that context's manager
    manager_addresses: Mapping[str, str]  # by node ID


class Repair(Struct, frozen=True):
    """What is wrong with a node, and the commands that put it right."""

    cause: str
    next_step: str


def recovery_advice(context: str, address: str) -> str:
    """Return the advice for a lost quorum. `address` is that of the context's manager, or "" if it lacks the data.

    On a node without the swarm's data, the command would create an empty swarm. Without the address, it stops the
    manager of a machine that has several, and then fails.
    """
    recovery = "swarm init --force-new-cluster --advertise-addr"
    if not address:
        where = "run on a manager that has the data"
        return f"only if the other managers are gone for good, {where}: docker {recovery} ADDRESS"
    command = f"docker --context {context} {recovery} {shlex.quote(address)}"
    if address.rpartition(":")[2] != DEFAULT_PORT:  # Docker would go back to listening on that one
        command += f" --listen-addr {shlex.quote(address)}"
    return f"only if the managers are gone for good, use: {command}"


def is_left_out(node: Node) -> bool:
    """Whether the node is meant to be a manager, but has no vote and does not answer.

    `swarm init --force-new-cluster` leaves all other managers so. One that still runs joins again by itself.
    """
    is_without_vote = node.spec.role is NodeRole.MANAGER and node.role is not NodeRole.MANAGER
    return is_without_vote and node.status.state is not NodeState.READY


def left_out_repair(node: Node, swarm: SwarmFacts) -> Repair:
    cause = f"{node.name} does not answer, and is no longer a manager"
    removal = f"if it is gone for good, keep it off and remove it with: {_removal(node, swarm)}"
    return Repair(cause, f"{removal}; then {_join_advice(swarm)}")


def down_manager_repair(node: Node, cause: str, nodes: Sequence[Node], swarm: SwarmFacts) -> Repair:
    """Return the repair of a manager that is down for this `cause`. It may be the old entry of one that rejoined."""
    commands = f"swarmtui node demote {node.id} && {_removal(node, swarm)}"
    address = swarm.manager_addresses.get(node.id)
    others = (other for other in nodes if other.id != node.id)
    same_address = [other for other in others if address and swarm.manager_addresses.get(other.id) == address]
    if not same_address:
        removal = f"bring it back or, if it is gone for good, remove it with: {commands}"
        return Repair(cause, f"{removal}; then {_join_advice(swarm)}")
    if any(other.status.state is NodeState.READY for other in same_address):
        cause = f"{node.name} is an old entry of the manager at {address}: it counts as a manager, but cannot vote"
        return Repair(cause, f"remove it with: {commands}")
    return Repair(cause, "bring it back, or replace it")  # either entry may be the one that votes


def third_manager_repair(nodes: Sequence[Node], swarm: SwarmFacts) -> Repair | None:
    """Return the rest of a replacement once the dead manager is removed: two managers are less safe than one."""
    if sum(node.spec.role is NodeRole.MANAGER for node in nodes) != 2:
        return None
    return Repair("the swarm has two managers, so the failure of either stops writes", _join_advice(swarm))


def _removal(node: Node, swarm: SwarmFacts) -> str:
    return f"docker --context {swarm.context} node rm {node.id}"


def _join_advice(swarm: SwarmFacts) -> str:
    """A machine that joins needs no --advertise-addr: Docker takes the address by which it reaches the manager."""
    token = f'"$(docker --context {swarm.context} swarm join-token -q manager)"'
    address = shlex.quote(swarm.manager_addresses.get(swarm.node_id, "MANAGER"))
    join = f"docker --context NEW swarm join --token {token} {address}"
    return f"let a new machine, whose context is NEW, join with: {join}"
