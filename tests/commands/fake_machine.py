"""A fake machine with one directory and at most one cluster."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import Any

import attrs

from swarmtui.client.discovery import FoundCluster
from swarmtui.client.errors import NoCluster
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.inspection.port_holder import UNKNOWN_HOLDER, PortHolder
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.version import __version__
from swarmtui.wire.host_calls import HostReport
from tests.commands.fake_host import FakeHost
from tests.commands.fakes import FakeCluster


class VersionedHost(FakeHost):
    """A fake host whose reported version can be changed."""

    version = __version__

    async def report(self, timeout_s=None) -> HostReport:
        return attrs.evolve(await super().report(), version=self.version)


class FakeMachine:
    """Implements `Machine`, creating a FakeCluster when `up` asks for a cluster."""

    def __init__(self, base: Path) -> None:
        self.base = base
        self.cluster: FakeCluster | None = None
        self.created: list[ClusterFile] = []
        self.text = "[cluster]\nname = 'demo'\nmanagers = 3\n"
        self.removed: list[Path] = []
        self.left_over: Sequence[str] = ()  # processes that outlived their host
        self.silent_ports: set[int] = set()  # ports on which nothing listens
        self.holders: dict[int, PortHolder] = {}
        self.unregistered = ""  # the reason why `register` fails
        self.after_connect: Callable[[FakeCluster], None] = lambda cluster: None

    def find(self, selector: str | None, start: Path, *, stopped_default: bool = False) -> Path:
        default = self.default_base() / ".swarmtui"
        if stopped_default and selector is None and default.is_dir():
            return default
        if self.cluster is None or selector not in (None, self.cluster.manifest.name):
            raise NoCluster("no cluster here; start one with: swarmtui up")
        return self.cluster.directory

    def clusters(self) -> Sequence[FoundCluster]:
        if self.cluster is None:
            return []
        manifest = self.cluster.manifest
        return [
            FoundCluster(manifest.name, manifest.id, self.cluster.directory, self.cluster.running, len(manifest.nodes))
        ]

    def default_base(self) -> Path:
        return self.base / "state"

    def default_project_text(self) -> str:
        return self.text

    def create(
        self, cluster_file: ClusterFile, base: Path, files: Sequence[Path], backup: Any = None, former: Any = None
    ) -> Manifest:
        directory = base / ".swarmtui"
        directory.mkdir(mode=0o700)
        (directory / "cluster.json").touch()
        self.created.append(cluster_file)
        workers = len(cluster_file.nodes) - len(cluster_file.managers)
        cluster = FakeCluster(directory, len(cluster_file.managers), workers)
        named = [
            attrs.evolve(born, labels=wish.labels, availability=wish.availability)
            for born, wish in zip(cluster.manifest.nodes, cluster_file.nodes, strict=True)
        ]
        cluster.manifest = attrs.evolve(
            cluster.manifest,
            name=cluster_file.name,
            profile=cluster_file.profile,
            raft=cluster_file.raft,
            nodes=tuple(named),
            cluster_file=files[0].name if files else "",
            later_files=tuple(file.name for file in files[1:]),
        )
        cluster.play = FakeCluster.run_services
        cluster.host, cluster.running = VersionedHost(cluster), False
        self.cluster = cluster
        return cluster.manifest

    def find_copy_source(self, directory: Path) -> Path | None:
        return None

    def manifest(self, directory: Path) -> Manifest:
        if self.cluster is None:
            raise CommandFailed(f"{directory} holds no cluster")
        return self.cluster.manifest

    def is_running(self, directory: Path) -> bool:
        return self.cluster is not None and self.cluster.running

    async def ensure_host(self, directory: Path, timeout_s: float = 0.0) -> None:
        assert self.cluster is not None
        self.cluster.running = True

    async def wake_host(self, directory: Path) -> bool:
        return self.is_running(directory)

    def force_shutdown(self, directory: Path) -> None:
        assert self.cluster is not None
        self.cluster.running = False

    async def kill_leftovers(self, directory: Path) -> Sequence[str]:
        left, self.left_over = self.left_over, ()
        return left

    def register(self, directory: Path) -> str:
        return self.unregistered

    async def wait_for_host_exit(self, directory: Path) -> bool:
        return not self.is_running(directory)

    def remove(self, directory: Path, record: Any = None, volumes: Sequence[str] = ()) -> None:
        self.removed.append(directory)

    async def is_port_open(self, port: int) -> bool:
        return port not in self.silent_ports

    def has_listener_at(self, host: str, port: int) -> bool:
        return port in self.holders

    def is_port_taken(self, port: int) -> bool:
        return port in self.holders

    def find_port_holder(self, port: int, host: str = "") -> PortHolder:
        return self.holders.get(port, UNKNOWN_HOLDER)

    def connect(self, directory: Path) -> AbstractAsyncContextManager[FakeCluster]:
        return self._connected()

    @asynccontextmanager
    async def _connected(self) -> AsyncIterator[FakeCluster]:
        assert self.cluster is not None
        self.after_connect(self.cluster)
        yield self.cluster
