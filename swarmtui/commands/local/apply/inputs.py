"""What a plan is made from. In this package, a "value" is a secret or a config."""

import enum
from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.local.apply.changed_mounts import ChangedMount
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.datadir.markers.seen_files import Edit
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.records import Config, Secret, Service, Task
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import ServiceMode, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource


class Verb(enum.Enum):
    UP = enum.auto()
    RUN = enum.auto()  # which applies only the dependencies of its service
    DEPLOY = enum.auto()


class ApplyRequest(Struct, frozen=True, kw_only=True):
    """The project and the options. `file.services` has only the services that the command selects."""

    verb: Verb
    file: ClusterFile
    stack: str = ""
    is_procfile: bool = False
    is_restore: bool = False  # `up --restore`
    was_running: bool = True  # the cluster, before this command
    reads_all_kept_files: bool = True  # the command reads all the files that the cluster keeps
    remove_orphans: bool = False
    no_deps: bool = False
    judges_edits: bool = False  # `up --wait`
    edits: Mapping[str, Edit] = {}  # the newest one of the files that each service can read
    reset: Collection[str] = ()  # the services of --reset, which lose their manual changes
    scale: Mapping[str, int] = {}  # the number of replicas for each service of --scale
    # What the files say for each service of `--scale SERVICE=0`, which therefore lasts like a manual change.
    modes_in_file: Mapping[str, ServiceMode] = {}
    recreate: Renewal = NO_RENEWAL  # for --force-recreate and -V


class NewValue(Struct, frozen=True):
    """A secret or config whose source differs from the stored value."""

    source: ValueSource
    operation: Create | Update  # an update fills in a value whose key is lost

    @property
    def replaces_another(self) -> bool:
        """Whether this is a new generation of a secret or config that already has a value."""
        assert isinstance(self.operation.record, Secret | Config)
        return isinstance(self.operation, Create) and self.operation.record.generation > 1


class SecondWriter(Struct, frozen=True):
    """A service of the file that would begin to write to another's data. A process's volume counts as a database."""

    name: str
    kind: str  # "volume" or "directory"
    source: str  # the volume's name or the directory's path
    is_database: bool

    @property
    def data(self) -> str:
        return f"{self.kind} {self.source}"


class OrphanData(Struct, frozen=True):
    """A volume or directory that an orphan mounts, and to which a service of the file would begin to write."""

    orphan: Service
    is_running: bool  # the orphan has a task, or will get one without a command, as a scheduled job does
    writer: SecondWriter


class OldTask(Struct, frozen=True):
    """A task of an orphan or a removed service that may still write to the database of `writer`."""

    task: Task
    node: str
    is_node_down: bool
    writer: SecondWriter


class OrphanPort(Struct, frozen=True):
    """A `PORT` on which a deleted Procfile line listens, and which the server `taker` would get."""

    orphan: Service
    port: int
    taker: str


class ApplyFacts(Struct, frozen=True, kw_only=True):
    """One snapshot of the store, and what this machine adds to it. Mappings are keyed by service name."""

    tables: TableSnapshot
    wanted_specs: Mapping[str, ServiceSpec]  # the file's, with free ports and the IDs of their newest values
    new_values: Sequence[NewValue] = ()
    value_errors: Sequence[str] = ()
    lacking_values: Mapping[str, str] = {}  # why a service cannot get one of its secrets or configs
    refused_writes: Mapping[str, str] = {}  # why the store has refused a service that this command tried to write
    newer_images: Mapping[str, str] = {}  # the ID of the newer image that a service's tag now names
    outdated_processes: Mapping[str, str] = {}  # why a service restarts; known once the shell has been saved
    changed_mounts: Mapping[str, ChangedMount] = frozendict()  # the change for which a service restarts
    edited_programs: Mapping[str, str] = {}  # why a service restarts for an edit
    retries: Collection[str] = ()  # the services whose running tasks are tried again
    orphans_at_start: Sequence[Service] = ()  # the orphans of a cluster that this command has started
    orphan_data: Sequence[OrphanData] = ()
    old_tasks: Sequence[OldTask] = ()
    orphan_ports: Sequence[OrphanPort] = ()
    replaced_for_ports: Sequence[str] = ()  # the services whose container would be lost for another's private port
    port_notes: Sequence[str] = ()
    taken_by_clusters: Sequence[TakenPort] = ()  # ports of the processes' dependencies
    taken_by_programs: Sequence[TakenPort] = ()  # only those that `held_back` needs
    running_processes: Collection[str] = ()  # the names of the services that run a process
