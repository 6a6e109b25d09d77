"""Arranges for containers to be removed when their node dies, and networks when their cluster stops.

Before a node makes a container it writes the engine's address into `engine` in its directory, and tells the launcher which program
to run at the node's death (`engine.removal`). If the launcher was killed too, the node looks for that file at its next start. The
host does at `down`, and then removes the cluster's network as well. Only what has the labels of this cluster is ever found.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import trio

from swarmtui.agent.containers.create import Made
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import Surroundings
from swarmtui.engine.api import Engine
from swarmtui.engine.hosts_file import BRIDGE_NAME, HostsFile, file_of, local_bridge, until_forwarded
from swarmtui.engine.labels import CLUSTER, NODE, RUN, network_labels, own_name
from swarmtui.engine.leftovers import ENGINE_NAME, read_note
from swarmtui.engine.volume_engines import note_volume_engine
from swarmtui.objects.stacks import prefix_of
from swarmtui.program import command
from swarmtui.storage.files import replace_file

REMOVAL = "swarmtui.engine.removal"
LOCK_PAUSE_S = 0.01


async def provide_removal(engine: Engine, around: Surroundings, run: str, launcher: LauncherLink) -> None:
    """To be called before each container is made: its launcher may be a new one. `run` tells this run of the node from the next,
    whose containers are to stay. Raises LauncherLost or LauncherRefused: then none may be made."""
    labels = {CLUSTER: around.manifest.id, NODE: around.node.id, RUN: run}
    await launcher.run_at_death(removal_command(engine.address, labels))


def note_engine(engine: Engine, around: Surroundings, config: Mapping[str, Any]) -> None:
    """Where `down` will have to look for what this container leaves. Raises OSError: then no container may be made."""
    if read_note(around.directory / ENGINE_NAME) != engine.address:
        replace_file(around.directory / ENGINE_NAME, engine.address.encode(), durable=False)
    if any("Labels" in mount.get("VolumeOptions", {}) for mount in config["HostConfig"]["Mounts"]):
        note_volume_engine(around.state_directory, engine.address)


def removal_command(address: str, labels: Mapping[str, str]) -> list[str]:
    """The program that removes the containers with these labels."""
    return command(REMOVAL, address, *(f"{key}={value}" for key, value in labels.items()))


async def join_network(engine: Engine, around: Surroundings, made: Made) -> tuple[str, HostsFile | None]:
    """The id of the network on which the containers of its stack find one another, made if it is not there; and where processes can be
    reached from it, a file in its directory with their names. Raises OSError too."""
    labels, name = network_labels(around.manifest.id, made.stack), f"{prefix_of(made.stack)}default"
    async with _alone_in(around.directory.parent):  # an engine would make one for each node that asks at the same time
        found = await engine.networks(labels)
        network = found[0] if found else await engine.create_network(own_name(name, around.manifest), labels)
        bridge = local_bridge(await engine.network(network))
        if not bridge:
            return network, None
        replace_file(file_of(around.state_directory, BRIDGE_NAME, made.stack), bridge.encode(), durable=False)
    await until_forwarded(around.state_directory, bridge, made.stack)
    hosts = HostsFile(made.directory / "hosts", around.state_directory, made.stack)
    hosts.make()
    return network, hosts


@asynccontextmanager
async def _alone_in(directory: Path) -> AsyncIterator[None]:
    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                await trio.sleep(LOCK_PAUSE_S)
        yield
    finally:
        os.close(descriptor)
