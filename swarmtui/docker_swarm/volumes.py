"""Asks the engines of the named contexts about their volumes. A swarm's managers know nothing about them."""

from collections.abc import Collection, Mapping
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager, SwarmError
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.util.exception_groups import open_unwrapping_nursery

ANSWER_LIMIT_S = 5.0


class VolumeCopy(Struct, frozen=True):
    """A volume as one node has it. `options` may hold credentials, and must not be shown."""

    driver: str = "local"
    options: Mapping[str, str] = {}

    @property
    def is_local(self) -> bool:
        """Whether its data is on that node only. Another driver, or any option, may share it."""
        return self.driver == "local" and not self.options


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
