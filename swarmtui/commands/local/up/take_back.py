"""Lets a new cluster go on with the volumes of its directory's deleted one.

It gets that cluster's ID, so the named volumes are its own already. An anonymous volume is named after a service's ID,
which will be new, and so has to be handed to its slot.
"""

from contextlib import aclosing, suppress

import attrs

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.deleted_cluster import remove_leftovers
from swarmtui.datadir.cluster_records import ClusterRecord
from swarmtui.engine.address import NoEngine, find_engine, unreachable_text
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, parse_slot_volume


async def take_back_volumes(context: Context, former: ClusterRecord, *, has_containers: bool) -> ClusterRecord:
    """Return the record with the anonymous volumes for the new cluster's slots. Raises CommandFailed."""
    names = list(former.adopted)
    for address in former.engines:
        try:
            async with aclosing(Engine(address)) as engine:
                volumes = await engine.list_volumes({CLUSTER: former.manifest.id})
        except (EngineAway, EngineRefused) as error:
            with suppress(NoEngine):  # only the engine that the tasks will use matters; another may be gone for good
                if has_containers and address == find_engine(context.place.environment):
                    reason = unreachable_text(address, error) if isinstance(error, EngineAway) else error
                    raise CommandFailed(f"cannot look for the volumes of the earlier cluster: {reason}") from None
        else:
            names += [volume["Name"] for volume in sorted(volumes, key=lambda volume: volume.get("CreatedAt") or "")]
    await remove_leftovers(context.out, former, keeps_files=True)
    # A slot has several volumes for one path if `up -V` renewed it, or if its service was removed and created again.
    # `names` has the newest last, so that one is chosen. `adopted` maps each volume's name to the key of its slot.
    slots_by_name = {name: parse_slot_volume(former.adopted.get(name, name), former.manifest) for name in names}
    newest_names = {slot.key: name for name, slot in slots_by_name.items() if slot is not None}
    other_adopted = {name: slot_key for name, slot_key in former.adopted.items() if slot_key not in newest_names}
    return attrs.evolve(former, adopted=other_adopted | {name: key for key, name in newest_names.items()})
