"""Removes the bridge that stands for one of the cluster's networks in the container engine."""

from functools import partial

import trio

from swarmtui.commands.cluster.resources.cluster_networks import Network
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.networks import find_by_name
from swarmtui.objects.manifest import Manifest

STOP_LIMIT_S = 45.0  # how long to wait for stopping tasks; Docker's SDK for Python gives up after 60 s
POLL_INTERVAL_S = 0.2
UNATTACHED_PREFIX = "ep-"  # the engine lists an endpoint with this prefix while its container joins or leaves


async def remove_bridge(context: Context, network: Network) -> None:
    """Remove the bridge of a network that no service uses, once its last tasks have stopped. Raises ApiError."""
    deadline = trio.current_time() + STOP_LIMIT_S
    while obstacle := await ask_engine(context.place, partial(_try_to_remove, network, context.cluster.manifest)):
        if trio.current_time() >= deadline:
            raise ApiError(f"network {network.name} {obstacle}")
        await trio.sleep(POLL_INTERVAL_S)


async def _try_to_remove(network: Network, manifest: Manifest, engine: Engine) -> str:
    """Try to remove the bridge. Return "" if it is gone, or else the obstacle, worded to follow the network's name.

    Raises ApiError if a container that is not the cluster's uses the bridge, because waiting would not help.
    """
    bridge = await find_by_name(engine, network.spec, manifest, network.stack)
    if bridge is None or (bridge.get("Labels") or {}).get(CLUSTER) != manifest.id:
        return ""
    # A task's container may be removed or created between two requests, so list them before and after.
    cluster_container_ids = set(await engine.containers({CLUSTER: manifest.id}))
    members = (await engine.network(bridge["Id"]) or {}).get("Containers") or {}
    cluster_container_ids.update(await engine.containers({CLUSTER: manifest.id}))
    for id, container in members.items():
        if id not in cluster_container_ids and not id.startswith(UNATTACHED_PREFIX):
            raise ApiError(f"network {network.name} is in use by container {container['Name']}")
    if members:
        names = ", ".join(member["Name"] for member in members.values())
        return f"is still in use by {names}; try again when the tasks have stopped"
    try:
        await engine.remove_network(bridge["Id"])
    except EngineRefused as error:
        return f"cannot be removed: {error}"
    return ""
