"""Names the containers that still have a service's files, although no task could reuse them."""

from functools import partial

from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.place import Place
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, SERVICE
from swarmtui.engine.stopped_names import container_name, is_set_aside


async def describe_set_aside_containers(place: Place, cluster_id: str) -> list[str]:
    return await ask_engine(place, partial(_describe, cluster_id)) or []


async def _describe(cluster_id: str, engine: Engine) -> list[str]:
    notes = []
    for container in filter(is_set_aside, await engine.list_containers({CLUSTER: cluster_id}, status=["exited"])):
        name = container_name(container)
        fact = f"{container['Labels'][SERVICE]} could not reuse its container {name}, which keeps its files until down"
        # `docker cp` fails if a mounted directory is gone.
        notes.append(f"{fact}; save them with: docker export --output {name}.tar {name}")
    return notes
