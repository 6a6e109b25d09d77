"""Says which anonymous volumes of Compose's the services will get, and refuses if one would start empty instead."""

from collections.abc import Collection
from contextlib import suppress

from msgspec import Struct

from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.engine.api import Engine
from swarmtui.engine.compose_mounts import ComposeMount, Handover, find_compose_mounts, is_composes_replica
from swarmtui.engine.labels import COMPOSE_PROJECT, COMPOSE_SERVICE
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec, replicas_of


class ComposeData(Struct, frozen=True):
    taken: tuple[ComposeMount, ...] = ()
    problems: tuple[str, ...] = ()

    @property
    def notes(self) -> list[str]:
        places = ", ".join(f"{mount.source} ({mount.container}:{mount.target})" for mount in self.taken)
        return [f"using Docker Compose's anonymous volumes: {places}"] if places else []


async def read_compose_data(
    place: Place, project: LoadedProject, manifest: Manifest, renewed: Collection[str] = ()
) -> ComposeData:
    """`renewed` are the services that get new anonymous volumes, as after `up -V`."""

    async def ask(engine: Engine) -> ComposeData:
        taken = []
        problems = []
        containers = await engine.list_containers({COMPOSE_PROJECT: manifest.compose_project})
        replicas = filter(is_composes_replica, containers)
        composes_services = {container["Labels"].get(COMPOSE_SERVICE) for container in replicas}
        for name, spec in project.services.items():
            if name in renewed or name not in composes_services:  # this saves a request for each service
                continue
            for mount in await find_compose_mounts(engine, name, spec.task_template, manifest, project.directory):
                if mount.slot > _slot_count(spec):
                    continue
                if problem := _problem(spec, mount, manifest.compose_project):
                    problems.append(f"{problem}; or start {name} on empty volumes with: swarmtui up -V {name}")
                else:
                    taken.append(mount)
        return ComposeData(tuple(taken), tuple(problems))

    if manifest.uses_compose_volumes:
        with suppress(OSError):  # Each task looks again when it starts.
            return await ask_engine(place, ask) or ComposeData()
    return ComposeData()


def _slot_count(spec: ServiceSpec) -> int:
    replicas = replicas_of(spec.mode)
    return 1 if replicas is None else replicas


def _problem(spec: ServiceSpec, mount: ComposeMount, project: str) -> str:
    """Say why the service cannot get the mount's data, or return ""."""
    if mount.handover is Handover.IN_USE:
        return mount.describe_use(project)
    problem = f"{spec.name} would lose its data at {mount.target}, which Compose's container {mount.container} has"
    if mount.handover is Handover.NOT_ANONYMOUS:
        return f"{problem} in {mount.source}; mount that there in the file again"
    if replicas_of(spec.mode) is None:  # A global service has no numbered slots.
        return f"{problem}; mount a volume there whose `name` is {mount.source}"
    return ""
