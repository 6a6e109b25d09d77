"""Creates a cluster's directory atomically, with everything that its first start needs.

   .swarmtui.new/ (written and synced)  --rename-->  .swarmtui/

An existing cluster can be replaced, for example to make a copied directory independent. It is first renamed to
`.swarmtui.old/`, and deleted once its volumes have moved to the new cluster. If a crash leaves only the old directory,
the next `up` renames it back. The parent directory is locked throughout, so two concurrent `up` commands create only
one cluster. Any `.swarmtui.new` that already exists is left over from a crash.

Every manager's log begins with the same configuration entry at index 1. Services are created later, through the client,
once there is a leader.

A worker's directory may be recreated, but never a manager's: a voter that forgot its vote could elect two leaders.
`node_directories` handles later changes to nodes.
"""

import os
import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from time import time as wall_time
from typing import TYPE_CHECKING

from swarmtui.datadir.cluster_records import ClusterRecord, is_remainder
from swarmtui.datadir.files import (
    PRIVATE_DIRECTORY,
    create_private_file,
    is_writable_only_by_us,
    lock_directory,
    sync_directories,
)
from swarmtui.datadir.layout import DIRECTORY_NAME, NEW_DIRECTORY_NAME, OLD_DIRECTORY_NAME, Layout, NodeLayout
from swarmtui.datadir.manifest_file import encode_manifest
from swarmtui.datadir.markers.home import record_home, track_moved_home
from swarmtui.datadir.markers.kept_volumes import kept_volumes, record_volume_name, recorded_volume_name
from swarmtui.datadir.markers.moved_ports import remembered_ports
from swarmtui.datadir.private_files import provide_private_files
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeBirth, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.platforms.free_ports import NoFreePort, free_port
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.storage.errors import SALVAGE_ADVICE, DiskFailure
from swarmtui.storage.files import REAL
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.segments import SEGMENT_BYTES_MIN
from swarmtui.util import file_status
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.version import __version__

if TYPE_CHECKING:  # importing this at run time would slow down the start of the host
    from swarmtui.project.cluster_file import ClusterFile

WriteState = Callable[["NodeLayout", "NodeEntry", "Manifest"], None]
"""A callback that writes the initial state into a new manager's directory (see `restore`)."""

Step = Callable[[str], None]
"""Called with the name of each creation step before it runs, so that tests can crash there."""


class CreationFailed(Exception):
    """The cluster could not be created, and no partial cluster remains. The message tells the user what to do."""


class ClusterExists(CreationFailed):
    """The directory already holds a cluster."""


# ------------------------------------------------------------------------------------------------------------ creation


def create_cluster(
    cluster_file: ClusterFile,
    base: Path,
    *,
    files: Sequence[Path] = (),
    plant: WriteState | None = None,
    former: ClusterRecord | None = None,
    may_replace: Callable[[Path], bool] = lambda directory: False,
    step: Step = lambda name: None,
) -> Manifest:
    """Create `base/.swarmtui/` from a cluster file. Raises ClusterExists or CreationFailed.

    `files` are the paths that the definition was read from, if any. `plant` writes an initial state, such as a
    backup's, into each manager's directory; without it the cluster starts empty. `former` is an earlier cluster of this
    directory. The new one takes over its ID, and with that its volumes. `may_replace` decides whether an existing
    cluster may be replaced.
    """
    base = base.resolve()
    try:
        with _lock_directory(base):
            layout = Layout(base / DIRECTORY_NAME)
            old_directory = base / OLD_DIRECTORY_NAME
            _recover_interrupted_replace(old_directory, layout.directory)
            with suppress(OSError):
                layout.directory.rmdir()  # an empty directory holds no cluster
            is_taken = file_status.exists(layout.directory) and not is_remainder(layout.directory)
            if is_taken and not may_replace(layout.directory):
                raise ClusterExists(f"{layout.directory} already exists")
            manifest = _build_manifest(cluster_file, layout, [os.path.relpath(file, base) for file in files])
            if former is not None:
                manifest = former.continued_by(manifest)
            new_layout = Layout(base / NEW_DIRECTORY_NAME)
            if new_layout.directory.exists():
                shutil.rmtree(new_layout.directory)
            try:
                _write_and_sync(new_layout, manifest, plant, former, step)
                _refuse_without_permissions(new_layout.directory)
            except OSError, DiskFailure, CreationFailed, KeyboardInterrupt:
                shutil.rmtree(new_layout.directory, ignore_errors=True)  # frees the space if the disk is full
                raise
            if layout.directory.exists():
                step("put the old one away")
                layout.directory.rename(old_directory)
            step("rename")
            new_layout.directory.rename(layout.directory)
            step("sync the name")
            REAL.sync_directory(base)
            _delete_replaced(old_directory, layout.directory)
            step("private files")
            with suppress(OSError):  # the host tries again, and reports the error
                provide_private_files(layout, manifest)
            return manifest
    except PermissionError as error:
        path = error.filename or base
        if Path(path).name == NEW_DIRECTORY_NAME:
            path = base
        raise CreationFailed(f"{path} is not writable; choose another directory") from None
    except DiskFailure as error:
        raise CreationFailed(f"cannot create the cluster in {base}: {os.strerror(error.errno or 0)}") from None
    except OSError as error:
        raise CreationFailed(f"cannot create the cluster in {base}: {error.strerror or error}") from None


def _refuse_without_permissions(directory: Path) -> None:
    """Raise CreationFailed if the file system cannot keep the directory private, because it controls the cluster."""
    if not is_writable_only_by_us(directory):
        raise CreationFailed(
            f"the file system of {directory.parent} does not support owners and permissions, "
            "so any user could control a cluster there; "
            "use another file system, such as your home directory (in WSL, not under /mnt)"
        )


def _recover_interrupted_replace(old_directory: Path, directory: Path) -> None:
    """Recover from a crash during a replacement: restore the old cluster if the new one is missing, else delete it."""
    if file_status.is_directory(old_directory) and not file_status.exists(directory):
        old_directory.rename(directory)
    _delete_replaced(old_directory, directory)


def _delete_replaced(old_directory: Path, directory: Path) -> None:
    """Move a replaced cluster's volumes, which are the user's data, into the new cluster and delete the rest."""
    for key in kept_volumes(old_directory):
        record_volume_name(directory, key, recorded_volume_name(old_directory, key))
    if os.path.lexists(old_directory / VOLUMES_DIRECTORY):
        (old_directory / VOLUMES_DIRECTORY).rename(directory / VOLUMES_DIRECTORY)
        REAL.sync_directory(directory)
    shutil.rmtree(old_directory, ignore_errors=True)


def _write_and_sync(
    layout: Layout, manifest: Manifest, plant: WriteState | None, former: ClusterRecord | None, step: Step
) -> None:
    _write_files(layout, manifest, step)
    track_moved_home(manifest.id)
    record_home(layout.directory, manifest.id)
    if former is not None:
        former.restore_markers(layout.directory)
    if plant is not None:
        for node in manifest.managers:
            step(f"state of {node.name}")
            plant(layout.node(node.name), node, manifest)
    step("sync")
    sync_directories(layout.directory)


def _write_files(layout: Layout, manifest: Manifest, step: Step) -> None:
    step("directory")
    layout.directory.mkdir(mode=PRIVATE_DIRECTORY)
    create_private_file(layout.directory / ".gitignore", b"*\n")
    step("cluster.json")
    create_private_file(layout.manifest, encode_manifest(manifest))
    layout.nodes.mkdir(mode=PRIVATE_DIRECTORY)
    for node in manifest.nodes:
        step(f"nodes/{node.name}")
        write_node(layout.node(node.name), node, manifest)


def write_node(layout: NodeLayout, node: NodeEntry, manifest: Manifest, *, joins: bool = False) -> None:
    """Write a new node's directory: its identity and, for a manager, its Raft log.

    The log starts with the initial configuration, or empty if the node `joins` an existing cluster.
    """
    layout.directory.mkdir(mode=PRIVATE_DIRECTORY)
    create_private_file(layout.node_json, encode_json(NodeBirth(node_id=node.id, manifest=manifest)).encode())
    if node.role is NodeRole.MANAGER:
        first_entry = None if joins else initial_raft_configuration(manifest)
        RaftStorage.create(layout.raft_path(node), node.member_id, first_entry, segment_bytes=SEGMENT_BYTES_MIN)


def initial_raft_configuration(manifest: Manifest) -> Configuration:
    """Return the configuration that every initial manager's log begins with."""
    return Configuration(voters=tuple(Member(node.id, node.name, node.address) for node in manifest.managers))


# ------------------------------------------------------------------------------------------------------- before a start


def repair_node(layout: Layout, node: NodeEntry, manifest: Manifest) -> ErrorWithAdvice | None:
    """Check a node's directory, recreating a worker's if it is missing. Return why the node cannot start, if so."""
    node_layout = layout.node(node.name)
    if error := _wrong_node_error(node_layout, node, manifest):
        return error
    # Every node needs its `node.json`, and a manager also needs its Raft log.
    has_identity = file_status.exists(node_layout.node_json)
    if has_identity and (node.role is NodeRole.WORKER or file_status.is_directory(node_layout.raft_path(node))):
        return None
    if node.role is NodeRole.MANAGER:
        if not node_layout.directory.exists():
            problem = f"its directory {node_layout.directory} is gone"
        elif has_identity:
            problem = f"its directory {node_layout.directory} has lost its log"
            if len(manifest.managers) == 1:
                return ErrorWithAdvice(problem, advice=SALVAGE_ADVICE)
        else:
            problem = f"its directory {node_layout.directory} has lost its node.json"
        advice = (
            "a manager's directory is never recreated, because a lost vote could elect two leaders; "
            f"replace the node: {commands_to_replace_manager(node)}"
        )
        return ErrorWithAdvice(problem, advice=advice)
    new_layout = NodeLayout(node_layout.directory.with_name(f".{node.name}.new"))
    if new_layout.directory.exists():
        shutil.rmtree(new_layout.directory)
    write_node(new_layout, node, manifest)
    sync_directories(new_layout.directory)
    if node_layout.directory.exists():
        shutil.rmtree(node_layout.directory)
    new_layout.directory.rename(node_layout.directory)
    REAL.sync_directory(layout.nodes)
    return None


def _wrong_node_error(node_layout: NodeLayout, node: NodeEntry, manifest: Manifest) -> ErrorWithAdvice | None:
    """Return an error if the directory holds another node's data.

    An unreadable `node.json` is not an error here, because the node reports it when it starts.
    """
    try:
        birth = decode_json(node_layout.node_json.read_bytes(), NodeBirth)
    except OSError, MalformedObject:
        return None
    if (birth.manifest.id, birth.node_id) == (manifest.id, node.id):
        return None
    owner_entry = birth.manifest.node(birth.node_id)
    owner = owner_entry.name if owner_entry is not None else birth.node_id
    if birth.manifest.id != manifest.id:
        owner += f" of another cluster, {birth.manifest.name}"
    elif owner == node.name:
        owner = f"an earlier {owner}"
    if node.role is NodeRole.WORKER:
        advice = "restore the original, or move this one away and run swarmtui up to create a new one"
    else:
        advice = f"restore the original, or run {commands_to_replace_manager(node)}"
    return ErrorWithAdvice(f"its directory {node_layout.directory} belongs to {owner}", advice=advice)


def commands_to_replace_manager(node: NodeEntry) -> str:
    """Return the commands that replace a lost manager with a new one."""
    labels = "".join(f" --label {shlex.quote(f'{key}={value}')}" for key, value in node.labels.items())
    return f"swarmtui node rm --force {node.name} && swarmtui swarm join --role manager --name {node.name}{labels}"


# ---------------------------------------------------------------------------------------------------- IDs and addresses


def _build_manifest(definition: ClusterFile, layout: Layout, files: Sequence[str]) -> Manifest:
    addresses = _choose_addresses(definition)
    nodes = tuple(
        NodeEntry(
            id=new_id(),
            name=node.name,
            role=node.role,
            address=addresses[node.name],
            availability=node.availability,
            labels=dict(node.labels),
        )
        for node in definition.nodes
    )
    return Manifest(
        id=new_id(),
        name=definition.name,
        profile=definition.profile,
        created_at=wall_time(),
        nodes=nodes,
        raft=definition.raft,
        agent_heartbeat_s=definition.agent_heartbeat_s,
        node_timeout_s=definition.node_timeout_s,
        restart_delay_s=definition.restart_delay_s,
        restart_delay_max_s=definition.restart_delay_max_s,
        restart_delay_after_death_s=definition.restart_delay_after_death_s,
        task_history_limit=definition.task_history_limit,
        task_ports=definition.task_ports,
        cluster_file=next(iter(files), ""),
        later_files=tuple(files[1:]),
        base_directory=definition.base_directory,
        home=str(layout.directory),
        compose_project=definition.compose_project,
        uses_compose_volumes=definition.uses_compose_volumes,
        uses_compose_names=bool(definition.compose_project),
        is_linked_worktree=definition.is_linked_worktree,
        created_by=__version__,
        seals_all_texts=True,
    )


def _choose_addresses(definition: ClusterFile) -> dict[str, str]:
    """Map each node's name to its address from the cluster file, or else to a free port on loopback."""
    addresses = {node.name: node.address for node in definition.nodes if node.address is not None}
    taken_ports = {int(address.rpartition(":")[2]) for address in addresses.values()}
    if len(set(addresses.values())) != len(addresses):
        raise CreationFailed("two nodes have the same address; use different addresses or omit `address`")
    taken_ports |= {
        port.published_port for service in definition.services.values() for port in service.endpoint_spec.ports
    }
    taken_ports |= {*slot_ports(service) for service in definition.services.values()}
    taken_ports |= remembered_ports()
    first, last = definition.task_ports
    for node in definition.nodes:
        if node.name not in addresses:
            try:
                port = free_port(lambda port: port in taken_ports or first <= port <= last)
            except NoFreePort as error:
                raise CreationFailed(f"{error}; set `address` for each node") from None
            taken_ports.add(port)
            addresses[node.name] = f"127.0.0.1:{port}"
    return addresses


@contextmanager
def _lock_directory(base: Path) -> Iterator[None]:
    """Lock the directory, waiting for any other creation in it to finish."""
    if not base.is_dir():
        raise CreationFailed(f"no such directory: {base}")
    with lock_directory(base):
        yield
