"""The paths of the files in a cluster's directory. The lock file is named in the lighter module `host_lock`."""

import os
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.output_link import OUTPUT_PATH_NAME, find_output
from swarmtui.objects.manifest import NodeEntry, raft_directory

CLUSTER_FILE_NAME = "cluster.toml"  # next to `.swarmtui/`, unless the user names another file
DIRECTORY_NAME = ".swarmtui"
NEW_DIRECTORY_NAME = ".swarmtui.new"  # `.swarmtui/` while it is being created; deleted if it is found unlocked
OLD_DIRECTORY_NAME = ".swarmtui.old"  # the previous `.swarmtui/`, while it is being replaced
PRIVATE_NAME = ".private"  # in the output directory
AUTHORITY_CERTIFICATE = "ca/ca.pem"


class Layout(Struct, frozen=True):
    """The paths inside a `.swarmtui/` directory."""

    directory: Path

    @property
    def manifest(self) -> Path:
        return self.directory / "cluster.json"

    @property
    def locked_keys(self) -> Path:
        """The directory with the key for secrets, encrypted once for each user's key (`secrets_keys`)."""
        return self.directory / "keys"

    @property
    def private(self) -> Path:
        """The directory of certificates, keys and tasks' files, which is outside the project (`private_files`).

        A directory that has the authority's certificate is its own private directory. That is true of a task's
        credentials, of a cluster that 0.19.0 or earlier ran last, and of one that cannot write outside its project.
        """
        if os.path.exists(self.directory / AUTHORITY_CERTIFICATE):
            return self.directory
        output = find_output(self.directory)
        return self.directory if output is None else output / PRIVATE_NAME

    @property
    def authority(self) -> Path:
        return self.authority_certificate.parent

    @property
    def authority_certificate(self) -> Path:
        return self.private / AUTHORITY_CERTIFICATE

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
        return self.directory / OUTPUT_PATH_NAME

    @property
    def nodes(self) -> Path:
        return self.directory / "nodes"

    def certificate(self, role: str) -> Path:
        """Return the path of `admin.pem`, `observer.pem` or `host.pem`: a certificate with its key."""
        return self.private / f"{role}.pem"

    def node(self, name: str) -> NodeLayout:
        return NodeLayout(self.nodes / name)


def locate(directory: Path) -> Layout:
    """Return the layout of a `.swarmtui/`, with its path resolved."""
    return Layout(directory.resolve())


class NodeLayout(Struct, frozen=True):
    """The paths of the node whose directory is `.swarmtui/nodes/NAME/`."""

    directory: Path

    @property
    def cluster(self) -> Layout:
        return Layout(self.directory.parent.parent)

    @property
    def private(self) -> Path:
        """The node's part of `Layout.private`."""
        return self.cluster.private / self.directory.parent.name / self.directory.name

    @property
    def node_json(self) -> Path:
        return self.directory / "node.json"

    @property
    def certificate(self) -> Path:
        return self.private / "node.pem"

    @property
    def task_certificate(self) -> Path:
        """The certificate for the node's tasks, which grants access only to `kv`."""
        return self.private / "task.pem"

    @property
    def authority_certificate(self) -> Path:
        return self.cluster.authority_certificate

    def raft_path(self, node: NodeEntry) -> Path:
        """Return the directory of the log and snapshots for the node's current Raft membership."""
        return self.directory / raft_directory(node.promotions)

    @property
    def tasks(self) -> Path:
        return self.private / "tasks"

    @property
    def tasks_in_project(self) -> Path:
        """The place for the files of a task whose user or container engine cannot reach `tasks`."""
        return self.directory / "tasks"

    @property
    def log(self) -> Path:
        return self.directory / "node.log"
