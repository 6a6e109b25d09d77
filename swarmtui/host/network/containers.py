"""Lists the running containers of a cluster's tasks, with their addresses."""

from collections.abc import Collection, Mapping
from contextlib import aclosing
from pathlib import Path
from typing import Any

import attrs
import trio
from msgspec import Struct

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, SLOT, TASK, slot_key
from swarmtui.engine.leftovers import node_engines
from swarmtui.objects.records import Task

LIST_TIMEOUT_S = 5.0


class ContainersUnknown(Exception):
    """An engine failed to list its containers."""


class Address(Struct, frozen=True):
    """An IPv4 or IPv6 address on the network with this ID."""

    network: str
    ip: str


@attrs.frozen
class Container:
    """A running container. `task` is None if it belongs to no task that the host knows of.

    `addresses` holds its IPv4 addresses by network ID, and `all_addresses` also its IPv6 ones. `run` identifies this
    run of the container: it is made of the container's ID and its network interfaces, so it changes at each start.
    """

    id: str
    engine: str  # the address of its engine
    task: Task | None
    addresses: Mapping[str, str]
    all_addresses: tuple[Address, ...] = ()
    run: str = ""
    is_paused: bool = False


async def running_containers(
    directory: Path, cluster_id: str, tasks: Collection[Task], *, with_others: bool = False
) -> list[Container]:
    """List the cluster's task containers, each matched to one of the live `tasks`. Raises ContainersUnknown.

    `with_others` adds the containers of `swarmtui run` and those that do not belong to the cluster.
    """
    labels = {} if with_others else {CLUSTER: cluster_id}
    containers: list[Container] = []
    for address in node_engines(directory):
        try:
            with trio.fail_after(LIST_TIMEOUT_S):
                async with aclosing(Engine(address)) as engine:
                    listed = await engine.list_containers(labels, status=["running", "paused"])
        except (EngineAway, EngineRefused, trio.TooSlowError) as error:
            raise ContainersUnknown(f"cannot list the containers at {address}: {str(error) or 'timed out'}") from None
        for entry in listed:
            entry_labels = entry.get("Labels") or {}
            if entry_labels.get(NODE) and entry_labels.get(CLUSTER) == cluster_id:
                containers.append(_parse_container(entry, address, _find_task(entry, tasks)))
            elif with_others:
                containers.append(_parse_container(entry, address, None))
    return containers


def _find_task(container: Mapping[str, Any], tasks: Collection[Task]) -> Task | None:
    """Find a container's task by label, or else by slot: a reused container still has its first task's label."""
    labels = container["Labels"]
    matching_tasks = [
        task for task in tasks if container["Id"] == task.status.container_id or labels.get(TASK) == task.id
    ]
    in_slot = (task for task in tasks if labels.get(SLOT) == slot_key(task))
    return min(matching_tasks or in_slot, key=lambda task: task.desired_state, default=None)


def _parse_container(listed: Mapping[str, Any], engine: str, task: Task | None) -> Container:
    by_name = (listed.get("NetworkSettings") or {}).get("Networks") or {}
    endpoints = {endpoint.get("NetworkID") or name: endpoint for name, endpoint in by_name.items()}
    ipv4 = {network: endpoint["IPAddress"] for network, endpoint in endpoints.items() if endpoint.get("IPAddress")}
    ipv6 = {
        network: endpoint["GlobalIPv6Address"]
        for network, endpoint in endpoints.items()
        if endpoint.get("GlobalIPv6Address")
    }
    addresses = tuple(Address(network, ip) for network, ip in (*ipv4.items(), *ipv6.items()))
    # Podman has no endpoint IDs, but a new MAC address at each start.
    interfaces = sorted(f"{endpoint.get('EndpointID')}/{endpoint.get('MacAddress')}" for endpoint in endpoints.values())
    run = " ".join((listed["Id"], *interfaces))
    return Container(listed["Id"], engine, task, ipv4, addresses, run, is_paused=listed.get("State") == "paused")
