"""Answers `docker version` and `docker info`."""

import os
import platform

from swarmtui.client.errors import NoQuorum
from swarmtui.commands.cluster.query.inspect_json import format_api_time
from swarmtui.commands.cluster.query.listings import manager_status
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.docker_api.nodes import node_ip_address
from swarmtui.commands.docker_api.swarm import swarm_json
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import API_VERSION, API_VERSION_MIN, HttpRequest, Json, Response
from swarmtui.objects.states import NodeRole
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.version import __version__


async def ping(context: Context, request: HttpRequest) -> Response:
    return Response(b"OK")


async def get_version(context: Context, request: HttpRequest) -> Response:
    return Response(
        {
            "Platform": {"Name": "swarmtui"},
            "Version": __version__,
            "ApiVersion": API_VERSION,
            "MinAPIVersion": API_VERSION_MIN,
            "Os": platform.system().lower(),
            "Arch": platform.machine(),
            "KernelVersion": platform.release(),
        }
    )


async def get_image_digest(context: Context, request: HttpRequest) -> Response:
    """Return no digest, because all nodes share one engine. An error would make docker warn that images may differ."""
    return Response({"Descriptor": {}, "Platforms": []})


async def get_system_info(context: Context, request: HttpRequest) -> Response:
    return Response(
        {
            "ID": context.cluster.manifest.id,
            "Name": context.cluster.manifest.name,
            "ServerVersion": __version__,
            "OperatingSystem": f"swarmtui on {platform.system()}",
            "OSType": platform.system().lower(),
            "Architecture": platform.machine(),
            "KernelVersion": platform.release(),
            "NCPU": os.cpu_count(),
            "MemTotal": context.machine.memory_bytes(),
            "SystemTime": format_api_time(context.wall()),
            "DockerRootDir": os.fsencode(context.cluster.directory).decode(errors="replace"),
            "Swarm": await _swarm_info(context),
            "Warnings": ["NOTE: this is swarmtui; details of containers, images and drivers are not reported"],
        }
    )


async def _swarm_info(context: Context) -> Json:
    """Return the `Swarm` part of `docker info`, even without a quorum.

    The first reachable manager by name is reported as the local node, so that `self` is the same in every command.
    """
    tables = await fetch(context, "node", "cluster")
    status = await context.cluster.status()
    removed_ids = {node.id for node in status.nodes if node.removed}
    managers = [node for node in tables.nodes if node.role is NodeRole.MANAGER and node.id not in removed_ids]
    local_node = min(
        managers, key=lambda node: (manager_status(node, status) == "Unreachable", natural_sort_key(node.name))
    )
    quorum = status.quorum
    quorum_error = NoQuorum(quorum.reachable, quorum.needed, quorum.voters, known=quorum.known)
    return {
        "NodeID": local_node.id,
        "NodeAddr": node_ip_address(local_node),
        "LocalNodeState": "active",
        "ControlAvailable": True,
        "Error": str(quorum_error) if quorum.reachable < quorum.needed else "",
        "RemoteManagers": [{"NodeID": node.id, "Addr": node.status.address} for node in managers],
        "Nodes": len(tables.nodes),
        "Managers": len(managers),
        "Cluster": swarm_json(tables.clusters[0]),
    }
