"""Asks the engines of the named contexts about their volumes and images. A swarm's managers know nothing about them."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import NoSwarmLeader, NotAManager, SwarmError
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.records import Task
from swarmtui.util.exception_groups import open_unwrapping_nursery

ANSWER_LIMIT_S = 5.0


class VolumeCopy(Struct, frozen=True):
    """A volume as one node has it. `options` may hold credentials, and must not be shown."""

    driver: str = "local"
    options: Mapping[str, str] = {}

    @property
    def bound_directory(self) -> str:
        """The node's directory, if the volume is only a name for one."""
        is_bind = not {"bind", "rbind"}.isdisjoint(self.options.get("o", "").split(","))
        return self.options.get("device", "") if is_bind else ""

    @property
    def is_local(self) -> bool:
        """Whether its data is on that node's own disks. Another driver or a network file system may share it."""
        if self.driver != "local" or self.options.get("type") == "tmpfs":
            return False
        device = self.options.get("device", "")
        return not device or device.startswith("/dev/") or bool(self.bound_directory)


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


async def read_image_volumes(swarm: DockerSwarm, tasks: Iterable[Task]) -> dict[str, list[str]]:
    """Return the paths that the tasks' images declare with VOLUME, for each image that a context's node has."""
    node_ids = defaultdict(set)
    for task in tasks:
        node_ids[task.spec.container_spec.image].add(task.node_id)
    found: dict[str, list[str]] = {}

    async def ask(image: str) -> None:
        engines = (engine for engine in swarm.engines if engine.info.node_id in {*node_ids[image], swarm.node_id})
        # The task's own node comes first, because the manager may have another image with that tag.
        for engine in sorted(engines, key=lambda engine: engine.info.node_id not in node_ids[image]):
            with trio.move_on_after(ANSWER_LIMIT_S), suppress(SwarmError):
                details = JsonFields(await engine.request_json("GET", f"/images/{image}/json"))
                found[image] = list(details["Config"]["Volumes"].json)
                return

    for image in node_ids:
        await ask(image)
    return found
