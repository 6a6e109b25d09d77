"""Gives a container its `container_name`, or the name that Compose would give it.

The container is created under a unique name and then renamed, so a name conflict never keeps a task from starting.
"""

import contextlib
from collections.abc import Mapping

from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import CLUSTER, SLOT
from swarmtui.engine.stopped_names import give_up_name
from swarmtui.objects.compose_containers import NAME_LABEL


async def rename_container(engine: Engine, container: str, labels: Mapping[str, str]) -> None:
    """Rename the container to the name in its labels. Raises EngineAway.

    If the slot's previous container or a stopped container of this cluster has the name, that container is renamed
    first. Any other container keeps the name.
    """
    if not (name := labels.get(NAME_LABEL)):
        return
    with contextlib.suppress(EngineRefused):
        await engine.rename(container, name)
        return
    with contextlib.suppress(EngineRefused):
        for holder in await engine.list_containers({CLUSTER: labels[CLUSTER], NAME_LABEL: name}):
            is_superseded = holder["State"] == "exited" or holder["Labels"].get(SLOT) == labels.get(SLOT)
            if holder["Id"] != container and is_superseded:
                await give_up_name(engine, holder)
    with contextlib.suppress(EngineRefused):
        await engine.rename(container, name)
