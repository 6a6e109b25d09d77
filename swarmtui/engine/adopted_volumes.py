"""Keeps the anonymous volumes of containers that swarmtui 0.5.0 started.

Those volumes have random names and no label, and an engine can change neither. Before such a container is removed, each
of its volumes is therefore recorded in the cluster's directory, in a file named after the slot and mount path.
"""

import re
from collections.abc import Mapping
from pathlib import Path

from swarmtui.datadir.markers.adopted_volumes import record_adopted_volume
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, SERVICE, STEP, slot_volume_key
from swarmtui.engine.responses import Json

RANDOM_NAME = re.compile("[0-9a-f]{64}")


async def adopt_volumes(engine: Engine, directory: Path, labels: Mapping[str, str], *, hold: bool = False) -> None:
    """Record the anonymous volumes of the tasks with these labels. Raises EngineAway, EngineRefused or OSError.

    A 0.5.0 node deletes a volume along with its container, unless another container mounts it. `hold` therefore mounts
    the volumes in a placeholder container, which never starts and which `down` removes last.
    """
    for container in await engine.list_containers(labels):
        try:
            volumes = await _anonymous_volumes(engine, container)
            for target, name in volumes.items():
                record_volume_engine(directory, engine.address)
                record_adopted_volume(directory, slot_volume_key(_parse_slot_name(container), target), name)
            if volumes and hold:
                await engine.create(
                    f"swarmtui-volumes-{container['Id'][:12]}", _volume_holder_config(container, volumes)
                )
        except EngineRefused as error:
            if error.status not in (404, 409):  # the container is gone, or its volumes are already held
                raise


async def _anonymous_volumes(engine: Engine, container: Json) -> dict[str, str]:
    """Return a container's anonymous volumes by path. Volumes mounted by name are excluded, even with random names."""
    mounts = [mount for mount in container.get("Mounts") or () if RANDOM_NAME.fullmatch(mount.get("Name") or "")]
    if not mounts or not container["Labels"].get(NODE) or STEP in container["Labels"]:
        return {}
    config = (await engine.inspect(container["Id"]))["HostConfig"]
    if config.get("VolumesFrom") or config.get("Binds"):  # 0.5.0 used neither
        return {}
    named_sources = {mount.get("Source") for mount in config.get("Mounts") or ()}
    return {mount["Destination"]: mount["Name"] for mount in mounts if mount["Name"] not in named_sources}


def _parse_slot_name(container: Json) -> str:
    """Return SERVICE.SLOT, taking the slot from the container's name, PROJECT.SERVICE.SLOT.TASK."""
    slot = container["Names"][0].rpartition(".")[0].rpartition(".")[2]
    return f"{container['Labels'][SERVICE]}.{slot}"


def _volume_holder_config(container: Json, volumes: Mapping[str, str]) -> Json:
    mounts = [{"Type": "volume", "Source": name, "Target": target} for target, name in volumes.items()]
    return {
        "Image": container["ImageID"],
        "Cmd": ["true"],
        "Labels": {CLUSTER: container["Labels"][CLUSTER]},
        "HostConfig": {"Mounts": mounts, "NetworkMode": "none"},
    }
