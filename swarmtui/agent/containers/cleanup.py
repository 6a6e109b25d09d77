"""Arranges for containers to be removed when their node dies, and networks when their cluster stops.

Before a node makes a container it writes the engine's address into `engine` in its directory, and tells the launcher which program
to run at the node's death (`engine.removal`). If the launcher was killed too, the node looks for that file at its next start. The
host does at `down`, and then removes the cluster's networks as well. Only what has the labels of this cluster is ever found.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import Surroundings
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, NODE, RUN
from swarmtui.engine.leftovers import ENGINE_NAME, read_note
from swarmtui.engine.volume_engines import note_volume_engine
from swarmtui.program import command
from swarmtui.storage.files import replace_file

REMOVAL = "swarmtui.engine.removal"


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
