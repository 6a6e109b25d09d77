"""Gives commands access to this machine's cluster directories, host processes and ports.

The methods that act on processes, or create a cluster, import what they need when called, because most commands only
talk to a running cluster and must start quickly.
"""

import errno
import shlex
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from swarmtui.client.discovery import (
    FoundCluster,
    default_cluster_parent,
    find_cluster,
    find_copy_source,
    list_clusters,
    register_cluster,
)
from swarmtui.client.host_exit import wait_for_host_exit
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, TryLater
from swarmtui.datadir.host_info import is_locked, running_host
from swarmtui.datadir.layout import CLUSTER_FILE_NAME as CLUSTER_FILE
from swarmtui.datadir.layout import DIRECTORY_NAME as CLUSTER_DIRECTORY
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.removal import remove_cluster_directory
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util import loopback
from swarmtui.util.threads import run_in_thread
lazy from swarmtui.client.cluster import connect_to
lazy from swarmtui.commands.interactive.attach import Incomplete, TaskUnreachable, attach_terminal
lazy from swarmtui.commands.interactive.one_off import CannotRun, command_as_user, prepare_one_off
lazy from swarmtui.commands.machine.child import NOT_FOUND, run_program, wait_for_pid
lazy from swarmtui.commands.machine.force_down import clean_up_after_host, signal_shutdown, wake_host
lazy from swarmtui.commands.machine.start_host import START_LIMIT_S, HostFailed, ensure_host
lazy from swarmtui.demo import default_cluster_file
lazy from swarmtui.host.provision.create import ClusterExists, CreationFailed, create_cluster
lazy from swarmtui.host.provision.recovery import RecoveryRefused, force_new_cluster, survey_managers
lazy from swarmtui.host.provision.restore import (
    StateWriter,
    build_cluster_file,
    read_backup,
    read_copy,
    with_relative_paths,
)
lazy from swarmtui.inspection.port_lookup import find_port_holder
lazy from swarmtui.inspection.usage import measure_usage, memory_bytes_of_machine
lazy from swarmtui.platforms.ports import bind_error, has_listener

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.commands.interactive.one_off import Program, Project
    from swarmtui.datadir.cluster_records import ClusterRecord
    from swarmtui.host.provision.recovery import Epoch
    from swarmtui.host.provision.restore import Backup
    from swarmtui.host.provision.survey import ManagerSurvey
    from swarmtui.inspection.port_holder import PortHolder
    from swarmtui.inspection.usage import Usage
    from swarmtui.project.cluster_file import ClusterFile

__all__ = ["CLUSTER_DIRECTORY", "CLUSTER_FILE", "ThisMachine"]


def permission_advice(directory: Path) -> str:
    return f"restore write permission with: chmod -R u+w {shlex.quote(str(directory))}"


class ThisMachine:
    """Implements `framework.machine_api.Machine`."""

    def find(self, selector: str | None, start: Path, *, stopped_default: bool = False) -> Path:
        return find_cluster(selector, start, stopped_default=stopped_default)

    def clusters(self) -> Sequence[FoundCluster]:
        return list_clusters()

    def default_base(self) -> Path:
        return default_cluster_parent()

    def default_project_text(self) -> str:
        try:
            return default_cluster_file().read_text(encoding="utf-8")
        except OSError:
            raise CommandFailed(
                "the built-in default cluster is missing; write a cluster.toml, or use --managers"
            ) from None

    def create(
        self,
        cluster_file: ClusterFile,
        base: Path,
        files: Sequence[Path],
        backup: Backup | None = None,
        former: ClusterRecord | None = None,
    ) -> Manifest | None:
        plant = None
        is_copy = backup is not None and backup.is_copy
        if backup is not None:
            plant = StateWriter(with_relative_paths(backup))

        def may_replace(directory: Path) -> bool:
            return is_copy and self.find_copy_source(directory) is not None  # safe: `backup` holds the copy's data

        try:
            return create_cluster(cluster_file, base, files=files, plant=plant, former=former, may_replace=may_replace)
        except ClusterExists as error:
            if backup is not None and not is_copy:
                raise CommandFailed(str(error)) from None
            return None
        except CreationFailed as error:
            raise CommandFailed(str(error)) from None

    def find_copy_source(self, directory: Path) -> Path | None:
        return find_copy_source(directory)

    def read_backup(self, path: Path) -> Backup:
        try:
            return read_copy(path) if path.is_dir() else read_backup(path)
        except CreationFailed as error:
            raise CommandFailed(str(error)) from None

    def cluster_file_from_backup(self, backup: Backup) -> ClusterFile:
        return build_cluster_file(backup.head)

    def manifest(self, directory: Path) -> Manifest:
        try:
            return read_manifest(directory)
        except UnreadableCluster as error:
            raise CommandFailed(str(error)) from None

    def is_running(self, directory: Path) -> bool:
        return running_host(directory) is not None

    async def ensure_host(self, directory: Path, timeout_s: float = 0.0) -> None:
        try:
            await ensure_host(directory, limit_s=max(timeout_s, START_LIMIT_S))
        except HostFailed as error:
            raise CommandFailed(str(error)) from None

    def register(self, directory: Path) -> str:
        try:
            register_cluster(directory)
        except OSError as error:
            advice = f"from other directories, select this cluster with --cluster {shlex.quote(str(directory.parent))}"
            return f"cannot write to {state_directory()} ({error.strerror}); {advice}"
        return ""

    async def wake_host(self, directory: Path) -> bool:
        try:
            return await wake_host(directory) is not None
        except HostFailed as error:
            raise CommandFailed(str(error)) from None

    def force_shutdown(self, directory: Path) -> None:
        info = running_host(directory)
        if info is not None:
            signal_shutdown(info)

    async def kill_leftovers(self, directory: Path) -> Sequence[str]:
        try:
            return await clean_up_after_host(directory, self.manifest(directory).id)
        except HostFailed as error:
            raise CommandFailed(str(error)) from None
        except PermissionError:
            return ()  # without write permission, nothing can have been started here

    async def wait_for_host_exit(self, directory: Path) -> bool:
        return await wait_for_host_exit(directory)

    def remove(self, directory: Path, record: ClusterRecord | None = None, volumes: Collection[str] = ()) -> None:
        try:
            remove_cluster_directory(directory, record, volumes)
        except PermissionError as error:
            raise CommandFailed(
                f"cannot delete {directory}: {error.strerror}; {permission_advice(directory)}"
            ) from None
        except OSError as error:
            raise CommandFailed(f"cannot delete {directory}: {error.strerror}") from None

    def survey_managers(self, directory: Path) -> Sequence[ManagerSurvey]:
        try:
            return survey_managers(directory)
        except UnreadableCluster as error:
            raise CommandFailed(str(error)) from None

    def force_new_cluster(self, directory: Path, node: str) -> Epoch:
        try:
            return force_new_cluster(directory, node)
        except RecoveryRefused as error:
            raise CommandFailed(str(error)) from None

    def connect(self, directory: Path) -> AbstractAsyncContextManager[Cluster]:
        is_task = not Layout(directory).nodes.is_dir()  # a task's SWARMTUI_CLUSTER directory has no `nodes`
        if not is_task and running_host(directory) is None and not is_locked(directory):
            # Nodes do not outlive their host, so anything that answers at their addresses belongs to another cluster,
            # such as a copy of this directory in a container that shares the network.
            raise TryLater(f"the cluster {self.manifest(directory).name} is not running; start it with: swarmtui up")
        return connect_to(directory, prefers_socket=True)

    async def is_port_open(self, port: int) -> bool:
        return has_listener(port)

    def has_listener_at(self, host: str, port: int) -> bool:
        return has_listener(port, [host])

    def is_port_taken(self, port: int) -> bool:
        return bind_error(loopback.IPV4, port) == errno.EADDRINUSE

    def find_port_holder(self, port: int, host: str = "") -> PortHolder:
        return find_port_holder(port, host)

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
        return await run_program(argv, environment, grace_s, left_s, directory, fails_on_signal=fails_on_signal)

    async def wait_for_pid(self, pid: int) -> None:
        await wait_for_pid(pid)

    async def measure_usage(self, pids: Iterable[int]) -> Mapping[int, Usage]:
        return await run_in_thread(measure_usage, pids)

    def memory_bytes(self) -> int:
        return memory_bytes_of_machine()

    async def attach(self, socket: str, *, is_terminal: bool, keys: bytes | None) -> int:
        try:
            return await attach_terminal(socket, is_terminal=is_terminal, keys=keys)
        except TaskUnreachable as error:
            raise CommandFailed(str(error)) from None
        except Incomplete as error:
            raise FailedWith(str(error), error.exit_code) from None

    def command_as_user(self, user: str, command: Sequence[str]) -> tuple[str, ...]:
        try:
            return command_as_user(user, command)
        except CannotRun as error:
            raise CommandFailed(str(error)) from None

    @contextmanager
    def prepare_one_off(
        self,
        service: ServiceSpec,
        entrypoint: Sequence[str],
        command: Sequence[str],
        project: Project,
        shell: Mapping[str, str],
    ) -> Iterator[Program]:
        try:
            with prepare_one_off(service, entrypoint, command, project, shell) as program:
                yield program
        except CannotRun as error:
            raise FailedWith(str(error), NOT_FOUND) from None
