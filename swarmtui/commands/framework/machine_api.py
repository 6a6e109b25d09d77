"""The interface through which commands use this machine.

It is a protocol because its implementation, `machine.machine.ThisMachine`, is built on this package.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from swarmtui.agent.processes.usage import Usage
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.discovery import FoundCluster
    from swarmtui.commands.interactive.one_off import Program, Project
    from swarmtui.host.provision.recovery import Epoch
    from swarmtui.host.provision.restore import Backup
    from swarmtui.host.provision.survey import Survey
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.specs import ServiceSpec
    from swarmtui.project.cluster_file import ClusterFile


class Machine(Protocol):
    """Directories, files, processes, and the host that runs a cluster's nodes."""

    def find(self, selector: str | None, start: Path, *, stopped_default: bool = False) -> Path:
        """The `.swarmtui/` that is meant; raises the client's NoCluster, and CopiedCluster for a copy of another one's."""
        ...

    def clusters(self) -> Sequence[FoundCluster]: ...
    def default_base(self) -> Path:
        """Where the data of the packaged default cluster lies."""
        ...

    def default_text(self) -> str:
        """The packaged default's cluster.toml."""
        ...

    def create(
        self, cluster_file: ClusterFile, base: Path, files: Sequence[Path], backup: Backup | None = None
    ) -> Manifest | None:
        """None if somebody else's `up` was first: then theirs is there. A copied directory gives way to what is made of it."""
        ...

    def original_of(self, directory: Path) -> Path | None:
        """The `.swarmtui/` that this one was copied from; None if it is a cluster's own."""
        ...

    def read_backup(self, path: Path) -> Backup:
        """The whole file, checked; of a copied `.swarmtui/` what its most advanced manager holds."""
        ...

    def file_of_backup(self, backup: Backup) -> ClusterFile:
        """The nodes and settings that the saved cluster had."""
        ...

    def manifest(self, directory: Path) -> Manifest: ...
    def is_running(self, directory: Path) -> bool: ...
    async def ensure_host(self, directory: Path, timeout_s: float = 0.0) -> None:
        """Starts the host unless it runs. `timeout_s` extends the time that it has to start."""
        ...

    def register(self, directory: Path) -> str:
        """Lets the cluster be found by its name from anywhere; returns why that cannot be, "" if it can."""
        ...

    async def wake_host(self, directory: Path) -> bool:
        """There is a host that can be asked to shut down: one that starts is awaited, one that was stopped goes on."""
        ...

    def force_shutdown(self, directory: Path) -> None:
        """Shut down, to a host that does not answer."""
        ...

    async def end_leftovers(self, directory: Path) -> Sequence[str]:
        """Ends what runs without a host; returns what that was."""
        ...

    async def wait_gone(self, directory: Path, limit_s: float) -> bool: ...
    def remove(self, directory: Path) -> None: ...
    def survey(self, directory: Path) -> Sequence[Survey]:
        """What is left of every manager here; those that run are only named."""
        ...

    def force_new_cluster(self, directory: Path, node: str) -> Epoch:
        """Makes this manager, which must not run, the only one."""
        ...

    def connect(self, directory: Path) -> AbstractAsyncContextManager[Cluster]: ...
    async def accepts(self, port: int) -> bool:
        """Something listens on this port."""
        ...

    def holder_of(self, port: int) -> str:
        """Which process does, "" if that is not known."""
        ...

    def cluster_at_port(self, port: int) -> Path | None:
        """The `.swarmtui/` of the cluster whose host or task listens there."""
        ...

    async def run_program(
        self,
        argv: Sequence[str],
        environment: Mapping[str, str],
        grace_s: float,
        left_s: Callable[[], float] | None = None,
        directory: str = "",
    ) -> int:
        """Its exit code. Cancelled: it is ended first. `left_s`: how long it may go on yet, asked again and again."""
        ...

    async def process_ended(self, pid: int) -> None:
        """Returns when it has."""
        ...

    async def usage(self, pids: Iterable[int]) -> Mapping[int, Usage]:
        """What the tasks with these first processes use, without those that have ended."""
        ...

    def memory_bytes(self) -> int:
        """All that there is."""
        ...

    async def attach(self, socket: str, *, is_terminal: bool, keys: bytes | None) -> int:
        """Connects this terminal to a task until that has ended, and gives its exit code; or until `keys` are typed."""
        ...

    def as_user(self, user: str, command: Sequence[str]) -> tuple[str, ...]:
        """The command as tasks of this user run. Raises CommandFailed."""
        ...

    def one_off(
        self, service: ServiceSpec, command: Sequence[str], project: Project, shell: Mapping[str, str]
    ) -> AbstractContextManager[Program]:
        """A program with the surroundings of this service's tasks. Raises FailedWith."""
        ...
