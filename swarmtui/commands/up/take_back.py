"""Lets a new cluster go on with the volumes of its directory's deleted one.

It has that cluster's ID, so the named volumes are its own already. An anonymous volume is named after a service's ID,
which is new, and so has to be handed to its slot.
"""

from __future__ import annotations

from contextlib import aclosing, suppress
from pathlib import Path

from swarmtui.commands.framework.command import Context
from swarmtui.commands.machine.deleted_cluster import remove_leftovers
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.datadir.markers.adopted_volumes import offer_volumes
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, parse_slot_volume


async def take_back_volumes(context: Context, former: ClusterRecord, directory: Path) -> None:
    await remove_leftovers(context, former)
    names = []
    for address in former.engines:
        with suppress(EngineAway, EngineRefused):
            async with aclosing(Engine(address)) as engine:
                volumes = await engine.list_volumes({CLUSTER: former.manifest.id})
                names += [(one.get("CreatedAt") or "", one["Name"]) for one in volumes]
    # A slot has several if `up -V` renewed it, or if its service was removed and created again. The newest wins.
    stand_ins = {
        name: former.adopted.get(name, name) for name in (*former.adopted, *(name for _, name in sorted(names)))
    }
    slots = {name: parse_slot_volume(stand_in, former.manifest) for name, stand_in in stand_ins.items()}
    offer_volumes(directory, {slot.key: name for name, slot in slots.items() if slot is not None})
