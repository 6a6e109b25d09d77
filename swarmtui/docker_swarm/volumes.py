"""Asks the engines of the named contexts about their volumes and images. A swarm's managers know nothing about them."""

from collections.abc import Collection, Mapping
from contextlib import suppress

import trio

from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager, SwarmError, SwarmRefused
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.local_volumes import VolumeCopy
from swarmtui.util.exception_groups import open_unwrapping_nursery

ANSWER_LIMIT_S = 5.0


NodeVolumes = Mapping[str, Mapping[str, VolumeCopy]]
"""The volumes by name, for the ID of each node that has answered."""


async def read_node_volumes(swarm: DockerSwarm, names: Collection[str]) -> NodeVolumes:
    """Return those of the named volumes that each context's node has. It raises no SwarmError."""
    found: dict[str, dict[str, VolumeCopy]] = {}

    async def ask(engine: SwarmEngine) -> None:
        with suppress(SwarmError):
            if not engine.info.node_id:
                with suppress(NotAManager, NoSwarmLeader):
                    await engine.fetch_cluster()
            listing = JsonFields(await engine.request_json("GET", "/volumes", filters(name=sorted(names))))
            found[engine.info.node_id] = {
                volume.text("Name"): VolumeCopy(volume.text("Driver"), volume.mapping("Options"))
                for volume in listing.object_list("Volumes")
                if volume.text("Name") in names  # Docker's filter also matches parts of a name
            }

    if names:
        with trio.move_on_after(ANSWER_LIMIT_S):
            async with open_unwrapping_nursery() as nursery:
                for engine in swarm.engines:
                    nursery.start_soon(ask, engine)
    return found


async def read_image_volumes(swarm: DockerSwarm, images: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    """Return the paths that each image declares with VOLUME, if a context's node has it. It raises no SwarmError.

    `images` has the IDs of the nodes that run each image. Those come first, because a tag may differ between nodes.
    """
    found: dict[str, list[str]] = {}
    engines = sorted(swarm.engines, key=lambda engine: engine.info.node_id != swarm.node_id)
    for image, node_ids in images.items():
        for engine in sorted(engines, key=lambda engine: engine.info.node_id not in node_ids):
            try:
                with trio.fail_after(ANSWER_LIMIT_S):
                    details = JsonFields(await engine.request_json("GET", f"/images/{image}/json"))
            except SwarmRefused:
                continue
            except SwarmError, trio.TooSlowError:
                engines.remove(engine)  # it would cost as long for each image
                continue
            found[image] = list(details["Config"]["Volumes"].json)
            break
    return found
