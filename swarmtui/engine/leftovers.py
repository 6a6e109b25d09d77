"""Removes the containers that dead nodes left. Contacts only engines that a node has used.

Until `down`, a Compose container is only stopped, and the networks stay with it (`markers.kept_containers`).
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import aclosing, suppress
from pathlib import Path

from swarmtui.datadir.files import read_text_or_empty
from swarmtui.datadir.markers.exited import keeps_stopped_containers
from swarmtui.datadir.markers.kept_containers import keeps_containers
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE
lazy from swarmtui.engine.adopted_volumes import adopt_volumes
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused
lazy from swarmtui.engine.removal import remove_containers

ENGINE_NAME = "engine"  # a file in the node's directory that holds the engine's address
RUN_NAME = "engine-run"  # a file beside it, which identifies the node's latest process that has started a container
TEMPORARY_FLAG = "temporary"  # an argument of `node_cleanup`


def node_engines(directory: Path) -> list[str]:
    """Return the addresses of the engines that may hold containers of the cluster in this directory."""
    return sorted({read_text_or_empty(file) for file in directory.glob(f"nodes/*/{ENGINE_NAME}")} - {""})


def cluster_engines(directory: Path, environment: Mapping[str, str]) -> list[str]:
    """Return the addresses of the engines that run the cluster's containers, or else of the one that will."""
    addresses = node_engines(directory)
    with suppress(NoEngine):  # right after a start, no node has recorded its engine yet
        addresses = addresses or [str(find_engine(environment))]
    return addresses


async def remove_node_containers(
    directory: Path, cluster_id: str, node_id: str, report: Callable[[str], object]
) -> bool:
    """Remove a stopped node's containers. Return True if the node has used an engine and none still runs."""
    address = read_text_or_empty(directory / ENGINE_NAME)
    labels = {CLUSTER: cluster_id, NODE: node_id}
    if not address:
        return False
    cluster = directory.parents[1]  # `directory` is .swarmtui/nodes/NAME
    return await _remove(cluster, address, labels, report, with_networks=False)


async def remove_all_containers(nodes: Iterable[Path], cluster_id: str, report: Callable[[str], object]) -> None:
    """Remove the containers and networks of a cluster whose nodes have all stopped."""
    files = [directory / ENGINE_NAME for directory in nodes]
    for address in sorted({read_text_or_empty(file) for file in files} - {""}):
        cluster = files[0].parents[2]  # Each file is .swarmtui/nodes/NAME/engine.
        keep_stopped = keeps_stopped_containers(cluster)
        labels = {CLUSTER: cluster_id}
        is_final = not keeps_containers(cluster)
        is_removed = await _remove(cluster, address, labels, report, with_networks=is_final, keep_stopped=keep_stopped)
        if is_removed and is_final and not keep_stopped:
            for file in files:
                if read_text_or_empty(file) == address:
                    file.unlink(missing_ok=True)


async def remove_exited_containers(directory: Path, cluster_id: str, service: str) -> None:
    """Remove one service's exited containers during a shutdown. `remove_all_containers` retries any failures."""
    if keeps_stopped_containers(directory) or keeps_containers(directory):
        return
    labels = {CLUSTER: cluster_id, SERVICE: service}
    for address in node_engines(directory):
        with suppress(EngineAway, EngineRefused):
            async with aclosing(Engine(address)) as engine:
                for container in await engine.list_containers(labels, status=["exited"]):
                    if container["Labels"].get(NODE):  # `swarmtui run` removes its own containers, with their volumes
                        await engine.remove(container["Id"])


async def remove_unused_networks(directory: Path, cluster_id: str) -> None:
    """Remove the cluster's networks during a shutdown. `remove_all_containers` retries any failures.

    The engine refuses to remove a network that a running container uses.
    """
    if keeps_containers(directory):
        return
    for address in node_engines(directory):
        with suppress(EngineAway, EngineRefused):
            async with aclosing(Engine(address)) as engine:
                for network_id in await engine.networks({CLUSTER: cluster_id}):
                    await engine.remove_network(network_id)


async def _remove(
    cluster: Path,
    address: str,
    labels: dict[str, str],
    report: Callable[[str], object],
    *,
    with_networks: bool,
    keep_stopped: bool = False,
) -> bool:
    """Remove the containers with these labels and report the result. Return False if some may remain."""
    try:
        async with aclosing(Engine(address)) as engine:
            await adopt_volumes(engine, cluster, labels)
        count = await remove_containers(
            address,
            labels,
            with_networks=with_networks,
            keep_stopped=keep_stopped,
            keep_reusable=keeps_containers(cluster),
        )
    except (EngineAway, EngineRefused, OSError) as error:
        report(f"containers may be left at {address} (removal is retried at the next start): {error}")
        return False
    if count == 1:
        report("removed 1 container left by earlier tasks")
    elif count:
        report(f"removed {count} containers left by earlier tasks")
    return True
