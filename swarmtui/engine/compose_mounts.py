"""Finds the data that Compose's containers have where a slot gets an anonymous volume.

`docker compose up` would hand such a mount from the old container to the new one. A cluster that `uses_compose_volumes`
does the same, once for each slot and path: like a named volume, the slot's volume is never switched afterwards.
`up` reports and refuses by these facts (`commands.local.up.compose_data`), and the task's node takes the volume over.
"""

import enum
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.markers.adopted_volumes import adopted_volumes
from swarmtui.engine.adopted_volumes import RANDOM_NAME
from swarmtui.engine.anonymous_volumes import has_anonymous_volume
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import (
    CLUSTER,
    COMPOSE_HASHES,
    COMPOSE_NUMBER,
    COMPOSE_ONE_OFF,
    COMPOSE_PROJECT,
    COMPOSE_SERVICE,
    normalize_target,
    parse_slot_volume,
    slot_volume_key,
)
from swarmtui.engine.responses import Json
from swarmtui.objects.compose_containers import is_compose_container, volumes_inside_binds
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import TaskSpec

_LIVE_STATES = ("running", "paused", "restarting")


class Handover(enum.Enum):
    """What becomes of a mount of Compose's container."""

    TAKE = enum.auto()  # the slot gets the volume
    IN_USE = enum.auto()  # the slot has the volume or would get it, but Compose's container runs
    NOT_ANONYMOUS = enum.auto()  # it is a named volume or a bind mount that the files no longer have


class ComposeMount(Struct, frozen=True):
    handover: Handover
    container: str
    slot: int
    target: str
    key: str  # as `slot_volume_key` returns it
    source: str  # the volume's name, or the path of a bind mount

    def describe_use(self, project: str) -> str:
        """`down` is not advised, because only the container shows whose data an anonymous volume holds."""
        problem = f"the volume at {self.target} is in use by Compose's container {self.container}"
        return f"{problem}; stop it with: docker compose -p {project} stop"


async def find_compose_mounts(
    engine: Engine, service: str, spec: TaskSpec, manifest: Manifest, directory: Path
) -> list[ComposeMount]:
    """Return the mounts that matter to the service's slots. Raises EngineAway, EngineRefused and OSError."""
    if not manifest.uses_compose_volumes or not is_compose_container(spec):
        return []
    listed = await engine.list_containers({COMPOSE_PROJECT: manifest.compose_project, COMPOSE_SERVICE: service})
    containers = sorted(filter(is_composes_replica, listed), key=_replica_number)
    if not containers:
        return []
    # A new image may be pulled only when its task starts. Until then the old one shows the `VOLUME` paths.
    image = await engine.image(spec.container_spec.image) or await engine.image(containers[0]["ImageID"])
    names = adopted_volumes(directory)
    if manifest.id:
        names |= {volume["Name"]: volume["Name"] for volume in await engine.list_volumes({CLUSTER: manifest.id})}
    slots = {name: parse_slot_volume(key, manifest) for name, key in names.items()}
    used = {slot.key: name for name, slot in slots.items() if slot is not None}  # a renewed volume comes last
    return decide_handovers(service, spec, image, containers, used)


def is_composes_replica(container: Json) -> bool:
    labels = container["Labels"]
    is_composes = CLUSTER not in labels and not COMPOSE_HASHES.isdisjoint(labels)
    return is_composes and labels.get(COMPOSE_ONE_OFF) != "True"


def _replica_number(container: Json) -> int:
    number = container["Labels"].get(COMPOSE_NUMBER, "")
    return int(number) if number.isdecimal() else 0


def decide_handovers(
    service: str, spec: TaskSpec, image: Json | None, containers: Sequence[Json], used: Mapping[str, str]
) -> list[ComposeMount]:
    """`containers` are in the order of the slots. `used` has the volume of each slot and path that has one, by key."""
    found = []
    for slot, container in enumerate(containers, 1):
        name = container["Names"][0].lstrip("/")
        for mount in container.get("Mounts") or ():
            target = normalize_target(mount["Destination"])
            if mount["Type"] == "tmpfs" or not has_anonymous_volume(spec.container_spec, image, target.__eq__):
                continue
            key = slot_volume_key(f"{service}.{slot}", target)
            source = mount.get("Name") or mount["Source"]
            handover = _handover(
                source,
                used.values(),
                is_first_use=key not in used,
                is_running=container["State"] in _LIVE_STATES,
                holds_image_files=target in volumes_inside_binds(spec),
            )
            if handover is not None:
                found.append(ComposeMount(handover, name, slot, target, key, source))
    return found


def _handover(
    source: str, used: Collection[str], *, is_first_use: bool, is_running: bool, holds_image_files: bool
) -> Handover | None:
    if not RANDOM_NAME.fullmatch(source):
        return Handover.NOT_ANONYMOUS if is_first_use and not holds_image_files else None
    is_taken = source in used
    if is_running:  # A volume such as /app/node_modules has no data to lose or to corrupt.
        return Handover.IN_USE if (is_taken or is_first_use) and not holds_image_files else None
    return Handover.TAKE if is_first_use and not is_taken else None
