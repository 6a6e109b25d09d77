"""Builds container tasks and their executor, and fakes an engine's volumes."""

import os
import subprocess
import zlib
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

import trio
import trio.testing

from swarmtui.agent.containers.executor import ContainerExecutor
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.output import OutputReader
from swarmtui.agent.task.ports import Ports
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import COMPOSE_PROJECT
from swarmtui.engine.leftovers import remove_all_containers
from swarmtui.engine.responses import Json
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, Mount, PortConfig, TaskSpec
from swarmtui.objects.states import MountType, Runtime
from tests.agent.fakes import NODE, make_task
from tests.agent.helpers import running_launcher
from tests.support.real_engine.container_engine import IMAGE, OwnEngine

NEW = Manifest(
    id="aaaaaaaa",
    name="shop",
    profile="fast",
    created_at=0.0,
    nodes=(NODE,),
    compose_project="shop",
    uses_compose_volumes=True,
    uses_compose_names=True,
)
DATA = Mount(MountType.VOLUME, "data", "/data")
COMPOSES = {COMPOSE_PROJECT: "shop"}


class FakeVolumeEngine:
    """Volumes and networks as in Docker 20.10: creating an existing volume succeeds, and a network may be
    duplicated.
    """

    address = "unix:///engine.sock"

    def __init__(self, **labels_by_volume: Mapping[str, str]) -> None:
        self.labels = labels_by_volume
        self.created_networks: list[Json] = []

    async def volume(self, name: str) -> Json | None:
        await trio.lowlevel.checkpoint()
        return {"Labels": self.labels[name]} if name in self.labels else None

    async def list_volumes(self, labels: Mapping[str, str]) -> list[Json]:
        return [{"Name": name, "Labels": own} for name, own in self.labels.items() if labels.items() <= own.items()]

    async def create_volume(self, name: str, options: Json) -> None:
        await trio.lowlevel.checkpoint()
        self.labels.setdefault(name, options["Labels"])

    async def list_containers(self, labels: Mapping[str, str], **filters: object) -> list[Json]:
        return []

    async def list_networks(self, labels: Mapping[str, str]) -> list[Json]:
        await trio.lowlevel.checkpoint()
        return [one for one in self.created_networks if labels.items() <= one["Labels"].items()]

    async def network(self, name: str) -> Json | None:
        return next((one for one in self.created_networks if one["Name"] == name), None)

    async def create_network(self, name: str, settings: Json) -> Json:
        if await self.network(name):
            raise EngineRefused(409, "already exists")
        await trio.lowlevel.checkpoint()
        self.created_networks.append({"Name": name, "Id": object(), **settings})
        return self.created_networks[-1]

    async def remove_network(self, id: object) -> None:
        self.created_networks = [one for one in self.created_networks if one["Id"] is not id]


@asynccontextmanager
async def executor(root: Path, engine: OwnEngine) -> AsyncIterator[ContainerExecutor]:
    directory = root / ".swarmtui" / "nodes" / NODE.name
    directory.mkdir(parents=True, exist_ok=True)
    manifest = Manifest(id=f"{zlib.crc32(bytes(root)):08x}", name="dev", profile="fast", created_at=0.0, nodes=(NODE,))
    task_env = TaskEnvironment(manifest, NODE, directory, {**os.environ, "DOCKER_HOST": engine.address})
    async with running_launcher() as link:
        yield ContainerExecutor(task_env, link, Ports(*manifest.task_ports))
    if not engine.names(f"label=swarmtui.cluster={manifest.id}"):
        await remove_all_containers([directory], manifest.id, print)
        assert (
            engine.docker("network", "ls", "--quiet", "--filter", f"label=swarmtui.cluster={manifest.id}").stdout == b""
        )


def container(program: str, *, id: str = "t1", ports: tuple[PortConfig, ...] = (), **more: object) -> Task:
    spec = ContainerSpec(image=IMAGE, args=("sh", "-c", program), **more)  # type: ignore[arg-type]
    return make_task(id, spec=TaskSpec(container_spec=spec, runtime=Runtime.CONTAINER), ports=ports)


def stored_lines(root: Path, id: str = "t1") -> list[tuple[str, str]]:
    reader = OutputReader(root / ".swarmtui/nodes/n1/tasks" / id / "output.jsonl")
    reader.seek_tail(1000)
    return [(line.stream, line.text) for line in reader.read_chunk()[0]]


def git(directory: Path, *words: str) -> None:
    user = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    subprocess.run(["git", *user, *words], cwd=directory, check=True, capture_output=True)
