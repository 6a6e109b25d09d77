"""Updates the files on disk when a node is added, removed, readdressed, promoted or demoted, in this order:

   add        write and sync a temporary directory, rename it to nodes/NAME/, write certificates, cluster.json
   promote    create an empty raft-N/, write a manager's certificate, node.json, cluster.json
   demote     write a worker's certificate, node.json, cluster.json
   readdress  write node.json, cluster.json
   remove     write cluster.json, delete the directory

`cluster.json` lists the nodes, but each node's own `node.json` is authoritative. After a crash between two steps, the
next host updates the list from the nodes' files (`reconcile_manifest`).

A Raft log is always created before `node.json` refers to it. A log that goes missing later is never recreated, because
its vote was lost with it. A node that is promoted a second time therefore gets a new log and a new member ID.
"""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import attrs

from swarmtui.datadir.certificates import provide_node_files
from swarmtui.datadir.files import make_private, sync_directories
from swarmtui.datadir.layout import Layout, NodeLayout
from swarmtui.datadir.manifest_file import encode_manifest
from swarmtui.datadir.markers.home import record_home
from swarmtui.datadir.output_directory import remove_output
from swarmtui.datadir.task_copies import refresh_copies
from swarmtui.host.provision.create import write_node
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.manifest import Manifest, NodeBirth, NodeEntry
from swarmtui.objects.notations import check_address
from swarmtui.objects.states import NodeRole
from swarmtui.platforms.free_ports import NoFreePort, free_port
from swarmtui.storage.errors import StorageError
from swarmtui.storage.files import REAL, replace_file
from swarmtui.storage.log import RaftStorage
from swarmtui.util import file_status
from swarmtui.wire.certificates import NotCertified


class NodeChangeRefused(Exception):
    """A node cannot be added, removed or changed as requested. The message tells the user why."""


@contextmanager
def _convert_errors(action: str) -> Iterator[None]:
    """Turn disk, certificate and storage errors into NodeChangeRefused, so that they do not stop the host."""
    try:
        yield
    except OSError as error:
        raise NodeChangeRefused(f"{action}: {error.filename or 'the disk'}: {error.strerror or error}") from None
    except (NotCertified, StorageError) as error:
        raise NodeChangeRefused(f"{action}: {error}") from None


def make_node(layout: Layout, manifest: Manifest, entry: NodeEntry) -> tuple[Manifest, NodeEntry]:
    """Create a new node's directory, replacing any left by a crash. Return the new manifest and entry."""
    if manifest.node(entry.name) is not None or manifest.node(entry.id) is not None:
        raise NodeChangeRefused(f"node {entry.name} already exists; choose another name")
    entry = attrs.evolve(entry, address=_choose_address(manifest, entry.address))
    new_manifest = manifest.with_node(entry)
    node_layout = layout.node(entry.name)
    new_layout = NodeLayout(node_layout.directory.with_name(f".{entry.name}.new"))
    with _convert_errors(f"cannot create {entry.name}"):
        for leftover in (new_layout.directory, node_layout.directory):
            if leftover.exists():
                shutil.rmtree(leftover)
        write_node(new_layout, entry, new_manifest, joins=True)
        sync_directories(new_layout.directory)
        new_layout.directory.rename(node_layout.directory)
        REAL.sync_directory(layout.nodes)
        provide_node_files(layout, entry)
        write_manifest(layout, new_manifest)
    return new_manifest, entry


def forget_node(layout: Layout, manifest: Manifest, entry: NodeEntry) -> Manifest:
    """Delete a stopped node's files, and return the manifest without it. Raises NodeChangeRefused."""
    new_manifest = manifest.without_node(entry.id)
    with _convert_errors(f"cannot remove {entry.name}"):
        write_manifest(layout, new_manifest)
    node_layout = layout.node(entry.name)
    for directory in (node_layout.private, node_layout.directory):
        shutil.rmtree(directory, ignore_errors=True)
    remove_output(layout.directory, entry.name)
    for marker in layout.nodes.glob(f".{entry.name}.*"):
        marker.unlink(missing_ok=True)  # the marker files that storage keeps beside the directory
    return new_manifest


def move_node(layout: Layout, manifest: Manifest, entry: NodeEntry, address: str) -> tuple[Manifest, NodeEntry]:
    """Set the address on which a node listens from its next start. Raises NodeChangeRefused."""
    others = manifest.without_node(entry.id)
    moved = attrs.evolve(entry, address=_choose_address(others, address))
    with _convert_errors(f"cannot change the address of {entry.name}"):
        return _save_entry(layout, manifest, moved), moved


def change_role(
    layout: Layout, manifest: Manifest, entry: NodeEntry, role: NodeRole, promotions: int, version: int
) -> Manifest:
    """Write a node's new role to disk and return the manifest. Raises NodeChangeRefused.

    `promotions` counts how often the node has become a manager, because it gets a new log each time. `version` is the
    version of the node record that set the role.
    """
    new_entry = attrs.evolve(entry, role=role, promotions=promotions, role_version=version)
    node_layout = layout.node(entry.name)
    with _convert_errors(f"{entry.name} cannot become a {role}"):
        is_changed = (entry.role, entry.promotions) != (role, promotions)
        if is_changed and role is NodeRole.MANAGER and not _has_role_on_disk(node_layout, new_entry):
            _make_empty_log(node_layout, new_entry)
        provide_node_files(layout, new_entry)
        return _save_entry(layout, manifest, new_entry)


def reconcile_manifest(layout: Layout, manifest: Manifest) -> Manifest:
    """Update the manifest from the nodes' own files and the directory's current path, and save it. Raises OSError."""
    make_private(layout.directory)
    new_manifest = manifest.with_home(str(layout.directory))
    for entry in manifest.nodes:
        stored_entry = read_node_entry(layout.node(entry.name))
        if (
            stored_entry is not None
            and stored_entry != entry
            and (stored_entry.id, stored_entry.name) == (entry.id, entry.name)
        ):
            new_manifest = new_manifest.with_node(stored_entry)
    if not layout.manifest.exists() or layout.manifest.read_bytes() != encode_manifest(new_manifest):
        write_manifest(layout, new_manifest)
    record_home(layout.directory, manifest.id)
    return new_manifest


def read_node_entry(layout: NodeLayout) -> NodeEntry | None:
    """Return the entry from a node's own `node.json`, or None if that file is missing or unreadable."""
    try:
        birth = decode_json(layout.node_json.read_bytes(), NodeBirth)
    except OSError, MalformedObject:
        return None
    return birth.manifest.node(birth.node_id)


def write_manifest(layout: Layout, manifest: Manifest) -> None:
    replace_file(layout.manifest, encode_manifest(manifest))
    for node in manifest.nodes:
        refresh_copies(layout.manifest, layout.node(node.name))


# -------------------------------------------------------------------------------------------------------------- helpers


def _save_entry(layout: Layout, manifest: Manifest, entry: NodeEntry) -> Manifest:
    new_manifest = manifest.with_node(entry)
    node_layout = layout.node(entry.name)
    if file_status.exists(node_layout.node_json):  # a lost directory must not be recreated as a side effect
        replace_file(node_layout.node_json, encode_json(NodeBirth(node_id=entry.id, manifest=new_manifest)).encode())
    write_manifest(layout, new_manifest)
    return new_manifest


def _has_role_on_disk(node_layout: NodeLayout, entry: NodeEntry) -> bool:
    """Whether this role was already written to `node.json` before a crash. If so, the Raft log may hold a vote."""
    stored_entry = read_node_entry(node_layout)
    return stored_entry is not None and (stored_entry.role, stored_entry.promotions) == (entry.role, entry.promotions)


def _make_empty_log(node_layout: NodeLayout, entry: NodeEntry) -> None:
    path = node_layout.raft_path(entry)
    if not file_status.is_directory(node_layout.directory):
        return  # the directory is lost, which is reported when the node starts
    if path.exists():
        shutil.rmtree(path)  # left by a crash before node.json referred to it, so it holds no vote
    RaftStorage.create(path, entry.member_id, None)
    REAL.sync_directory(node_layout.directory)


def _choose_address(others: Manifest, requested_address: str) -> str:
    """Validate the requested address, or choose a free one if it is empty. `others` lists the other nodes."""
    if requested_address:
        try:
            requested_address = check_address(requested_address)
        except ValueError as error:
            raise NodeChangeRefused(str(error)) from None
    taken_addresses = {node.address for node in others.nodes}
    if requested_address in taken_addresses:
        holder = next(node.name for node in others.nodes if node.address == requested_address)
        raise NodeChangeRefused(f"{requested_address} is the address of {holder}; choose another")
    if requested_address:
        return requested_address
    ports = {int(address.rpartition(":")[2]) for address in taken_addresses}
    first_task_port, last_task_port = others.task_ports
    port = _free_port(lambda port: port in ports or first_task_port <= port <= last_task_port)
    return f"127.0.0.1:{port}"


def _free_port(excluded: Callable[[int], bool]) -> int:
    try:
        return free_port(excluded)
    except NoFreePort as error:
        raise NodeChangeRefused(str(error)) from None
