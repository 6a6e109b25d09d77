"""Arranges for containers to be ended when their node dies, and networks to be removed when their cluster stops.

Before a node creates a container, it writes the engine's address to the file `engine` in its directory, and registers
`engine.node_cleanup` with the launcher, to be run when the node dies. If the launcher is killed too, the node uses that
file to clean up at its next start. The host also uses the file at `down`, to remove containers and the cluster's
networks. Only objects with this cluster's labels are removed.
"""

from collections.abc import Mapping
from typing import Any

from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.files import read_text_or_empty
from swarmtui.datadir.markers.marker import text_marker
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.engine.api import Engine
from swarmtui.engine.leftovers import ENGINE_NAME, RUN_NAME, TEMPORARY_FLAG
from swarmtui.program import command
from swarmtui.storage.files import replace_file

REMOVAL = "swarmtui.engine.removal"
NODE_CLEANUP = "swarmtui.engine.node_cleanup"
REMOVE_LIMIT_S = 10.0  # for a task that removes a container of its own


async def register_removal(engine: Engine, env: TaskEnvironment, run: str, launcher: LauncherLink) -> None:
    """Have the launcher end this node's containers when the node dies. `run` identifies the node's process.

    Call this before creating each container, because the launcher may have been restarted. If it raises OSError,
    LauncherLost or LauncherRefused, do not create the container.
    """
    text_marker(env.directory / RUN_NAME).write(run, durable=False)
    arguments = [engine.address, str(env.directory), env.manifest.id, env.node.id, run]
    if env.manifest.is_temporary:
        arguments.append(TEMPORARY_FLAG)
    await launcher.set_cleanup_command(command(NODE_CLEANUP, *arguments))


def record_engine(engine: Engine, env: TaskEnvironment, config: Mapping[str, Any]) -> None:
    """Record the engine's address for `down`. If this raises OSError, do not create the container."""
    if read_text_or_empty(env.directory / ENGINE_NAME) != engine.address:
        replace_file(env.directory / ENGINE_NAME, engine.address.encode(), durable=False)
    # Only the mounts of volumes that the cluster creates have labels. `down --volumes` must find their engine.
    if any("Labels" in mount.get("VolumeOptions", {}) for mount in config["HostConfig"]["Mounts"]):
        record_volume_engine(env.state_directory, engine.address)


def removal_command(address: str, labels: Mapping[str, str]) -> list[str]:
    return command(REMOVAL, address, *(f"{key}={value}" for key, value in labels.items()))
