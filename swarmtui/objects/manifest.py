"""Defines the manifest in `cluster.json` and each `node.json`: the cluster's initial settings and its local nodes.

The settings are read once, at creation. When a local node joins, leaves, or changes its address or role, the host
rewrites that node's `node.json` and then `cluster.json`. Raft membership comes only from the replicated log.
"""

from collections.abc import Mapping
from pathlib import Path

import attrs

from swarmtui.objects.membership import member_id
from swarmtui.objects.records import Node, NodeDescription, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import Availability, NodeRole

MANIFEST_FORMAT = 2  # Increase this if older versions would misread the data. 2 added containers, secrets and jobs.
TEMPORARY_SUFFIX = "-test"  # of a temporary cluster's name, so that --cluster NAME selects the development cluster


@attrs.frozen(kw_only=True)
class RaftSettings:
    """The `[raft]` table of a cluster file, with defaults from its profile."""

    heartbeat_s: float = 0.1
    election_timeout_s: float = 0.5
    snapshot_every: int = 10_000  # in transactions
    snapshot_every_set: bool = False  # whether the user set `snapshot_every`; it then applies even to a small log
    keep_entries: int = 500  # how many log entries a manager keeps when it compacts its log
    disk_reserve_bytes: int = 64 * 1024 * 1024  # with less free space, the leader rejects new data
    hurry: bool = True  # whether a refused connection starts an election or marks a node as down at once
    timing: str = ""  # the profile given to `up --timing`, which overrides the file


@attrs.frozen(kw_only=True)
class NodeEntry:
    """A local node: its permanent identity, and the address and role that it starts with."""

    id: str
    name: str
    role: NodeRole
    address: str  # such as "127.0.0.1:7101"
    availability: Availability = Availability.ACTIVE
    labels: Mapping[str, str] = attrs.field(factory=dict)
    promotions: int = 0  # a copy of `Node.promotions`
    role_version: int = 0  # version of the Node record that `role` and `promotions` came from; 0 at creation

    @property
    def member_id(self) -> str:
        """The node's Raft member ID, if it is a manager."""
        return member_id(self.id, self.promotions)


def _natural_sort_key(node: NodeEntry) -> tuple[str, int, str]:
    """Return a natural sort key, so that n3 comes before n10."""
    text = node.name.rstrip("0123456789")
    return text, int(node.name[len(text) :] or 0), node.name


def raft_directory(promotions: int) -> str:
    """Return the directory name for a manager's log and snapshots. Each promotion gets a new one."""
    return f"raft-{promotions}" if promotions else "raft"


def node_record(entry: NodeEntry) -> Node:
    return Node(
        id=entry.id,
        spec=NodeSpec(name=entry.name, labels=entry.labels, role=entry.role, availability=entry.availability),
        description=NodeDescription(hostname=entry.name),
        status=NodeStatus(address=entry.address),
        role=entry.role,
    )


@attrs.frozen(kw_only=True)
class Manifest:
    """A cluster's settings and local nodes. Paths are relative, except for `home` and `former_homes`."""

    id: str  # the cluster ID
    name: str
    profile: str
    created_at: float
    nodes: tuple[NodeEntry, ...]
    raft: RaftSettings = RaftSettings()
    agent_heartbeat_s: float = 1.0
    node_timeout_s: float = 3.0
    restart_delay_s: float = 1.0
    restart_delay_max_s: float = 0.0
    restart_delay_after_death_s: float = 0.0
    task_history_limit: int = 5
    task_ports: tuple[int, int] = (20_000, 29_999)
    cluster_file: str = ""  # relative to the parent of `.swarmtui/`; "" is the packaged default
    later_files: tuple[str, ...] = ()  # override files, relative to the same directory
    base_directory: str = ".."  # the tasks' working directory, relative to `.swarmtui/`
    home: str = ""  # the path of `.swarmtui/` at its last start, to tell a copy from a move
    former_homes: tuple[str, ...] = ()  # its paths before each move
    compose_project: str = ""  # the Compose project name; "" without a Compose file, or if created by 0.5.0
    uses_compose_volumes: bool = False  # see `engine.named_volumes`
    uses_compose_names: bool = False  # whether containers get Compose's names; False if created before 0.7.0
    is_linked_worktree: bool = False  # if so, only the main git worktree uses Compose's names for volumes
    created_by: str = ""  # the version that created the cluster; "" before 0.8.0
    seals_all_texts: bool = False  # whether its log has done so from the start; False if created by 0.21.0 or earlier
    format: int = MANIFEST_FORMAT

    @property
    def project_directories(self) -> set[Path]:
        """Every directory that the cluster is known to have been started in."""
        return {Path(home).parent for home in (self.home, *self.former_homes) if home}

    @property
    def is_temporary(self) -> bool:
        """Whether `swarmtui.start` created the cluster. Only then is `.swarmtui/` outside the project."""
        return Path(self.base_directory).is_absolute()

    @property
    def project_name(self) -> str:
        if self.compose_project:
            return self.compose_project
        return self.name.removesuffix(TEMPORARY_SUFFIX) if self.is_temporary else self.name

    def with_home(self, home: str) -> Manifest:
        """Return the manifest with a new `home`, and the old one added to `former_homes`."""
        former_homes = tuple(path for path in (*self.former_homes, self.home) if path not in ("", home))
        return attrs.evolve(self, home=home, former_homes=former_homes)

    @property
    def managers(self) -> tuple[NodeEntry, ...]:
        return tuple(node for node in self.nodes if node.role is NodeRole.MANAGER)

    def node(self, name_or_id: str) -> NodeEntry | None:
        return next((node for node in self.nodes if name_or_id in (node.name, node.id)), None)

    def with_node(self, entry: NodeEntry) -> Manifest:
        """Return the manifest with this node replaced, or inserted in name order if it is new."""
        if any(node.id == entry.id for node in self.nodes):
            return attrs.evolve(self, nodes=tuple(entry if node.id == entry.id else node for node in self.nodes))
        position = sum(_natural_sort_key(node) < _natural_sort_key(entry) for node in self.nodes)
        return attrs.evolve(self, nodes=(*self.nodes[:position], entry, *self.nodes[position:]))

    def without_node(self, node_id: str) -> Manifest:
        return attrs.evolve(self, nodes=tuple(node for node in self.nodes if node.id != node_id))


@attrs.frozen(kw_only=True)
class NodeBirth:
    """The contents of `node.json`: the node's ID, and the manifest as it was when the file was written."""

    node_id: str
    manifest: Manifest
    format: int = MANIFEST_FORMAT
