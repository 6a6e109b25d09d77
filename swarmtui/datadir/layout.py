"""The paths of the files in a cluster's directory. The lock file is named in the lighter module `host_lock`."""

from __future__ import annotations

from pathlib import Path

from msgspec import Struct

from swarmtui.objects.manifest import NodeEntry, raft_directory

CLUSTER_FILE_NAME = "cluster.toml"  # next to `.swarmtui/`, unless the user names another file
DIRECTORY_NAME = ".swarmtui"
NEW_DIRECTORY_NAME = ".swarmtui.new"  # `.swarmtui/` while it is being created; deleted if it is found unlocked
OLD_DIRECTORY_NAME = ".swarmtui.old"  # the previous `.swarmtui/`, while it is being replaced


class Layout(Struct, frozen=True):
    """The paths inside a `.swarmtui/` directory."""

    directory: Path

    @property
    def manifest(self) -> Path:
        return self.directory / "cluster.json"

    @property
    def authority(self) -> Path:
        return self.directory / "ca"

    @property
    def authority_certificate(self) -> Path:
        return self.authority / "ca.pem"

    @property
    def authority_key(self) -> Path:
        return self.authority / "ca.key"

    @property
    def host_info(self) -> Path:
        return self.directory / "host.json"

    @property
    def host_log(self) -> Path:
        return self.directory / "host.log"

    @property
    def processes(self) -> Path:
        """The file that lists the running node processes, so that the next host can kill any that survive."""
        return self.directory / "processes.json"

    @property
    def faults(self) -> Path:
        return self.directory / "faults.json"

    @property
    def output_path(self) -> Path:
        """The file that names the directory for task output, which is outside the project."""
        return self.directory / "output-path"

    @property
    def nodes(self) -> Path:
        return self.directory / "nodes"

    def certificate(self, role: str) -> Path:
        """Return the path of `admin.pem`, `observer.pem` or `host.pem`: a certificate with its key."""
        return self.directory / f"{role}.pem"

    def node(self, name: str) -> NodeLayout:
        return NodeLayout(self.nodes / name)


def locate(directory: Path) -> Layout:
    """Return the layout of a `.swarmtui/`, with its path resolved."""
    return Layout(directory.resolve())


class NodeLayout(Struct, frozen=True):
    """Paths inside `.swarmtui/nodes/NAME/`."""

    directory: Path

    @property
    def node_json(self) -> Path:
        return self.directory / "node.json"

    @property
    def certificate(self) -> Path:
        return self.directory / "node.pem"

    @property
    def task_certificate(self) -> Path:
        """The certificate for the node's tasks, which grants access only to `kv`."""
        return self.directory / "task.pem"

    @property
    def authority_certificate(self) -> Path:
        return self.directory / "ca.pem"

    def raft_path(self, node: NodeEntry) -> Path:
        """Return the directory of the log and snapshots for the node's current Raft membership."""
        return self.directory / raft_directory(node.promotions)

    @property
    def tasks(self) -> Path:
        return self.directory / "tasks"

    @property
    def log(self) -> Path:
        return self.directory / "node.log"
