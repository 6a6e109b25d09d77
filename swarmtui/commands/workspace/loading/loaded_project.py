"""Describes what `up` acts on: the `Source` of its settings and services, and the `Origin` of its cluster's data."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import attrs
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.commands.workspace.selection.identity import ProjectIdentity
from swarmtui.commands.workspace.selection.project import Selection
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.datadir.cluster_records import ClusterRecord, is_remainder
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.moved_ports.table import PortTable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile

if TYPE_CHECKING:
    from swarmtui.host.provision.restore import Backup


class SelectedFiles(Struct, frozen=True):
    """The project's own files, which the command has named or found."""

    file: ClusterFile
    file_as_read: ClusterFile  # before options, ports and images have changed it
    selection: Selection
    resolved: ResolvedProject  # with which the services that are not selected can be read
    name_in_compose: str  # the name that Compose gives them, whatever the cluster is named; "" for other formats
    states_name: bool  # the command or the files state a name that is not the directory's

    @property
    def paths(self) -> tuple[Path, ...]:
        return self.selection.files


class BorrowedFiles(Struct, frozen=True):
    """A project's files as a temporary cluster runs them, in a directory of its own."""

    file: ClusterFile
    paths: tuple[Path, ...]


class BuiltInDefault(Struct, frozen=True):
    """The default cluster that is packaged with swarmtui."""

    file: ClusterFile


class NodesOnly(Struct, frozen=True):
    """Nodes and settings without services, from --managers and --workers or from a backup."""

    file: ClusterFile


Source = SelectedFiles | BorrowedFiles | BuiltInDefault | NodesOnly


class ExistingCluster(Struct, frozen=True):
    """The directory's cluster, as it was when the project was read."""

    manifest: Manifest
    identity: ProjectIdentity


class FormerCluster(Struct, frozen=True):
    """The directory's deleted cluster, whose volumes a new one takes back."""

    record: ClusterRecord
    identity: ProjectIdentity

    @property
    def manifest(self) -> Manifest:
        return self.record.manifest


class RestoredBackup(Struct, frozen=True):
    """The backup that --restore names."""

    backup: Backup


class CopiedCluster(Struct, frozen=True):
    """A copy of another cluster's directory. It becomes a separate cluster with the copied state."""

    backup: Backup
    settings: ClusterFile


Origin = ExistingCluster | FormerCluster | RestoredBackup | CopiedCluster


class ChosenPorts(Struct, frozen=True):
    """The result of --free-ports, which the project's file already has."""

    table: PortTable
    services: Mapping[str, ServiceSpec]  # all of the file, with the table's numbers, also those that are not selected
    new_numbers: frozenset[int] = frozenset()  # those that this command has chosen


@attrs.frozen
class LoadedProject:
    """The cluster and project that `up` acts on."""

    base: Path  # the directory that holds `.swarmtui/`
    source: Source | None  # None for a cluster that is resumed without a file
    origin: Origin | None = None  # None if there is no data to take over, or to protect from another project
    introduction: str = ""  # the first note that the command shows, which says what files or cluster it uses
    ports: ChosenPorts | None = None  # None while the file has its own numbers

    def with_file(self, file: ClusterFile) -> LoadedProject:
        """Return the project with a changed version of its file."""
        assert self.source is not None
        return attrs.evolve(self, source=replace(self.source, file=file))

    @property
    def file(self) -> ClusterFile | None:
        return self.source.file if self.source is not None else None

    @property
    def paths(self) -> tuple[Path, ...]:
        return self.source.paths if isinstance(self.source, SelectedFiles | BorrowedFiles) else ()

    @property
    def selection(self) -> Selection | None:
        return self.source.selection if isinstance(self.source, SelectedFiles) else None

    @property
    def is_packaged(self) -> bool:
        return isinstance(self.source, BuiltInDefault)

    @property
    def is_restore(self) -> bool:
        return isinstance(self.origin, RestoredBackup)

    @property
    def is_copy(self) -> bool:
        return isinstance(self.origin, CopiedCluster)

    @property
    def existing_cluster(self) -> Manifest | None:
        return self.origin.manifest if isinstance(self.origin, ExistingCluster) else None

    @property
    def former_cluster(self) -> ClusterRecord | None:
        return self.origin.record if isinstance(self.origin, FormerCluster) else None

    @property
    def identity(self) -> ProjectIdentity | None:
        return self.origin.identity if isinstance(self.origin, ExistingCluster | FormerCluster) else None

    @property
    def backup(self) -> Backup | None:
        """The initial state of a new cluster."""
        return self.origin.backup if isinstance(self.origin, RestoredBackup | CopiedCluster) else None

    @property
    def settings(self) -> ClusterFile | None:
        """The file that gives a new cluster its nodes and settings."""
        return self.origin.settings if isinstance(self.origin, CopiedCluster) else self.file

    @property
    def first_path(self) -> Path | None:
        return self.paths[0] if self.paths else None

    @property
    def file_to_apply(self) -> ClusterFile | None:
        """The file whose services `up` applies, or None when restoring a backup without a project."""
        return None if self.backup is not None and not self.paths else self.file

    @property
    def unselected_names(self) -> set[str]:
        """The services that the files have, but that the command does not select."""
        return set(self.file.inactive_services) if self.file is not None else set()

    @property
    def disabled_names(self) -> set[str]:
        """The services whose profiles are off."""
        return set(self.file.disabled_services) if self.file is not None else set()

    @property
    def services(self) -> Mapping[str, ServiceSpec]:
        return self.file_to_apply.services if self.file_to_apply is not None else {}

    @property
    def has_containers(self) -> bool:
        return any(service.task_template.is_container for service in self.services.values())

    @property
    def is_second_file(self) -> bool:
        """Whether another file created the cluster, so that `down --volumes` with this one would not delete it."""
        return self.identity is not None and self.identity.names_second_file

    @property
    def directory(self) -> Path:
        return self.base / CLUSTER_DIRECTORY

    @property
    def env_file(self) -> Path:
        """The `.env` file whose variables each task gets when it starts."""
        return (self.first_path.parent if self.first_path is not None else self.base) / ".env"

    @property
    def cluster_exists(self) -> bool:
        return has_cluster_files(self.directory)


def has_cluster_files(directory: Path) -> bool:
    try:
        return any(directory.iterdir()) and not is_remainder(directory)
    except FileNotFoundError, NotADirectoryError:
        return False
    except OSError:
        return True  # the error is reported when the directory is read
