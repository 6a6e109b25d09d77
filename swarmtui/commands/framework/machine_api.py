"""The interface through which commands use this machine.

It is a protocol to avoid an import cycle: the implementation, `machine.machine.ThisMachine`, imports this package.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.discovery import FoundCluster
    from swarmtui.commands.interactive.one_off import Program, Project
    from swarmtui.datadir.cluster_records import ClusterRecord
    from swarmtui.host.provision.recovery import Epoch
    from swarmtui.host.provision.restore import Backup
    from swarmtui.host.provision.survey import ManagerSurvey
    from swarmtui.inspection.port_holder import PortHolder
    from swarmtui.inspection.usage import Usage
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.specs import ServiceSpec
    from swarmtui.project.cluster_file import ClusterFile


class Machine(Protocol):
    """Gives commands access to this machine's files and processes, including the host that runs the nodes."""

    def find(self, selector: str | None, start: Path, *, stopped_default: bool = False) -> Path:
        """Return the selected cluster's `.swarmtui/`. Raises NoCluster, or CopiedCluster if it is a copy.

        Without a `selector`, the search goes upwards from `start`, and falls back to the built-in default cluster. That
        one is found only while it runs, unless `stopped_default` is set.
        """
        ...

    def clusters(self) -> Sequence[FoundCluster]: ...
    def default_base(self) -> Path:
        """Return the data directory of the built-in default cluster."""
        ...

    def default_project_text(self) -> str:
        """Return the cluster file of the built-in default cluster."""
        ...

    def create(
        self,
        cluster_file: ClusterFile,
        base: Path,
        files: Sequence[Path],
        backup: Backup | None = None,
        former: ClusterRecord | None = None,
    ) -> Manifest | None:
        """Create `base/.swarmtui/`, replacing a copied one. Return None if a concurrent `up` created it first.

        `files` are the paths that `cluster_file` was read from, and `backup` is the initial state. `former` is a
        deleted cluster of this directory, whose ID and volumes the new one takes over.
        """
        ...

    def find_copy_source(self, directory: Path) -> Path | None:
        """Return the `.swarmtui/` that this directory was copied from, or None if it is not a copy."""
        ...

    def read_backup(self, path: Path) -> Backup:
        """Read and verify a backup file. For a copied `.swarmtui/`, read the state of its most up-to-date manager."""
        ...

    def cluster_file_from_backup(self, backup: Backup) -> ClusterFile:
        """Return the nodes and settings of the cluster that was backed up."""
        ...

    def manifest(self, directory: Path) -> Manifest: ...
    def is_running(self, directory: Path) -> bool: ...
    async def ensure_host(self, directory: Path, timeout_s: float = 0.0) -> None:
        """Start the host process unless it is running. `timeout_s` can lengthen the startup timeout."""
        ...

    def register(self, directory: Path) -> str:
        """Register the cluster so that it can be found by name. Return "" on success, or else the reason."""
        ...

    async def wake_host(self, directory: Path) -> bool:
        """Return whether a host process can take a shutdown request. Wait if it is starting; resume it if suspended."""
        ...

    def force_shutdown(self, directory: Path) -> None:
        """Shut down a host process that does not respond."""
        ...

    async def kill_leftovers(self, directory: Path) -> Sequence[str]:
        """Terminate the nodes and tasks that outlived the host process, and return a description of each."""
        ...

    async def wait_for_host_exit(self, directory: Path) -> bool:
        """Wait for the host process to shut down, and return whether it did so in time."""
        ...

    def remove(self, directory: Path, record: ClusterRecord | None = None, volumes: Collection[str] = ()) -> None:
        """Delete a cluster's directory, except for the named `volumes` and the `record` that identifies them."""
        ...

    def survey_managers(self, directory: Path) -> Sequence[ManagerSurvey]:
        """Inspect the stored state of every manager. Running managers are listed without their state."""
        ...

    def force_new_cluster(self, directory: Path, node: str) -> Epoch:
        """Make this manager the only member of the cluster. It must not be running."""
        ...

    def connect(self, directory: Path) -> AbstractAsyncContextManager[Cluster]: ...
    async def is_port_open(self, port: int) -> bool:
        """Whether a program listens on this port."""
        ...

    def has_listener_at(self, host: str, port: int) -> bool:
        """Whether a connection to this local address would reach a program."""
        ...

    def is_port_taken(self, port: int) -> bool:
        """Whether a host could not listen on this port, because a program does so at the same address."""
        ...

    def find_port_holder(self, port: int, host: str = "") -> PortHolder:
        """Return who listens on this port. With `host`, only a listener at that IP address counts."""
        ...

    async def run_program(
        self,
        argv: Sequence[str],
        environment: Mapping[str, str],
        grace_s: float,
        left_s: Callable[[], float] | None = None,
        directory: str = "",
        *,
        fails_on_signal: bool = False,
    ) -> int:
        """Run a program and return its exit code. On cancellation, send it SIGTERM, and SIGKILL after `grace_s`.

        `left_s` is polled for the time that the program may still run. With `fails_on_signal`, a program that was
        interrupted has failed, even if it exits with 0.
        """
        ...

    async def wait_for_pid(self, pid: int) -> None:
        """Wait until this process has exited."""
        ...

    async def measure_usage(self, pids: Iterable[int]) -> Mapping[int, Usage]:
        """Return the resource usage of the tasks with these main processes, omitting those that have exited."""
        ...

    def memory_bytes(self) -> int:
        """Return this machine's total memory."""
        ...

    async def attach(self, socket: str, *, is_terminal: bool, keys: bytes | None) -> int:
        """Attach this terminal to a task until it exits or the user types `keys`. Return the exit code.

        `is_terminal` says whether the task has a terminal. If `keys` is None, standard input is not read.
        """
        ...

    def command_as_user(self, user: str, command: Sequence[str]) -> tuple[str, ...]:
        """Wrap a command so that it runs as `user`, as a task would. Raises CommandFailed."""
        ...

    def prepare_one_off(
        self,
        service: ServiceSpec,
        entrypoint: Sequence[str],
        command: Sequence[str],
        project: Project,
        shell: Mapping[str, str],
    ) -> AbstractContextManager[Program]:
        """Prepare a program to run in the environment of this service's tasks. Raises FailedWith.

        `shell` holds the environment variables of the user's shell.
        """
        ...
