"""Creates a cluster's directory atomically, with everything that its first start needs.

    .swarmtui.new/   written whole and synced      --rename-->   .swarmtui/

One that takes the place of another, as a copy that becomes a cluster of its own, puts that away first, as `.swarmtui.old/`;
the next `up` that finds that and no other puts it back. Its volumes go over to the new one before it is deleted.

The directory around it is locked meanwhile, so two `up` at once make one cluster, and a `.swarmtui.new` that
is found under the lock is the leftover of a crash. Every manager gets the same genesis: the voters as the configuration
entry at index 1. Only static checks are made here; the services of the file are created through the client, once there
is a leader.

A manager's directory is made once and never again: a voter that forgot its vote could make two leaders. A worker's may be.
Nodes that come, go and change later are in `node_directories`.
"""

from __future__ import annotations

import fcntl
import os
import random
import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from time import time as wall_time
from typing import TYPE_CHECKING

from swarmtui.agent.task.ports import is_free
from swarmtui.datadir.certificates import CLIENT_ROLES, peerage_of, read_authority
from swarmtui.datadir.directory_identity import is_ours_alone
from swarmtui.datadir.files import PRIVATE_DIRECTORY, sync_directories, write_new
from swarmtui.datadir.layout import DIRECTORY_NAME, NEW_DIRECTORY_NAME, OLD_DIRECTORY_NAME, Layout, NodeLayout
from swarmtui.datadir.manifest_file import encode_manifest
from swarmtui.datadir.output_directory import remove_output
from swarmtui.objects.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeBirth, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.storage.errors import DiskFailure
from swarmtui.storage.files import REAL
from swarmtui.storage.log import RaftStorage
from swarmtui.wire.authority import Authority, create_authority
from swarmtui.wire.roles import PeerRole

if TYPE_CHECKING:  # a host reads no cluster file, and is to start soon
    from swarmtui.project.cluster_file import ClusterFile

FIRST_SEGMENT_BYTES = 256 * 1024  # each start reads the newest segment whole, and a small project seldom fills this
NODE_PORTS = range(10_000, 20_000)  # below the tasks' ports and below what systems give to outgoing connections
PORT_DRAWS_MAX = 2_000

Plant = Callable[["NodeLayout", "NodeEntry", "Manifest"], None]
"""Gives a manager that was just born a state to begin with, the same for all (`restore`)."""

Step = Callable[[str], None]
"""Told before each step of a creation, with its name: where the tests let it crash."""


class CreationFailed(Exception):
    """The cluster was not created; nothing was left behind that counts. One sentence with what to do."""


class ClusterExists(CreationFailed):
    """There is one here already; it is to be started, not created."""


# ------------------------------------------------------------------------------------------------------------ creation


def create_cluster(
    cluster_file: ClusterFile,
    base: Path,
    *,
    files: Sequence[Path] = (),
    plant: Plant | None = None,
    may_replace: Callable[[Path], bool] = lambda directory: False,
    step: Step = lambda name: None,
) -> Manifest:
    """Makes `base/.swarmtui/` as this file says. `files` are where it was read from, none for the packaged default or a
    bare cluster. Without `plant` the cluster begins empty. `may_replace` says whether the cluster that is there already goes.
    Raises ClusterExists, CreationFailed."""
    base = base.resolve()
    try:
        with _alone_in(base):
            layout, old = Layout(base / DIRECTORY_NAME), base / OLD_DIRECTORY_NAME
            _put_back(old, layout.directory)
            with suppress(OSError):
                layout.directory.rmdir()  # an empty one is no cluster's
            if layout.directory.exists() and not may_replace(layout.directory):
                raise ClusterExists(f"{layout.directory} already exists")
            manifest = _manifest(cluster_file, layout, [os.path.relpath(file, base) for file in files])
            new = Layout(base / NEW_DIRECTORY_NAME)
            if new.directory.exists():
                shutil.rmtree(new.directory)
            try:
                _fill(new, manifest, plant, step)
                _refuse_without_permissions(new.directory)
            except (OSError, DiskFailure, CreationFailed, KeyboardInterrupt):
                shutil.rmtree(new.directory, ignore_errors=True)  # a full disk has its space back
                raise
            if layout.directory.exists():
                step("put the old one away")
                layout.directory.rename(old)
            step("rename")
            new.directory.rename(layout.directory)
            step("sync the name")
            REAL.sync_directory(base)
            _retire(old, layout.directory)
            return manifest
    except PermissionError as error:
        where = error.filename or base
        where = base if Path(where).name == NEW_DIRECTORY_NAME else where
        raise CreationFailed(f"{where} is not writable; choose another directory") from None
    except DiskFailure as error:
        raise CreationFailed(f"cannot create the cluster in {base}: {os.strerror(error.errno or 0)}") from None
    except OSError as error:
        raise CreationFailed(f"cannot create the cluster in {base}: {error.strerror or error}") from None


def _refuse_without_permissions(directory: Path) -> None:
    """Keys lie there, and a cluster is believed only if no other user may have written it."""
    if not is_ours_alone(directory):
        raise CreationFailed(
            f"the file system of {directory.parent} does not support owners and permissions, so any user could control a cluster "
            "there; use another file system, such as your home directory (in WSL, not under /mnt)"
        )


def _put_back(old: Path, directory: Path) -> None:
    """After a crash while one took the place of another."""
    if old.is_dir() and not directory.exists():
        old.rename(directory)
    _retire(old, directory)


def _retire(old: Path, directory: Path) -> None:
    """Deletes a cluster that was replaced, but never its volumes: they are the user's data."""
    if os.path.lexists(old / VOLUMES_DIRECTORY):
        (old / VOLUMES_DIRECTORY).rename(directory / VOLUMES_DIRECTORY)
        REAL.sync_directory(directory)
    remove_output(old)
    shutil.rmtree(old, ignore_errors=True)


def _fill(layout: Layout, manifest: Manifest, plant: Plant | None, step: Step) -> None:
    """All of it, on the disk for good."""
    _write(layout, manifest, step)
    if plant is not None:
        for node in manifest.managers:
            step(f"state of {node.name}")
            plant(layout.node(node.name), node, manifest)
    step("sync")
    sync_directories(layout.directory)


def _write(layout: Layout, manifest: Manifest, step: Step) -> None:
    step("directory")
    layout.directory.mkdir(mode=PRIVATE_DIRECTORY)
    write_new(layout.directory / ".gitignore", b"*\n")
    step("cluster.json")
    write_new(layout.manifest, encode_manifest(manifest))
    step("authority")
    authority = create_authority(manifest.id)
    layout.authority.mkdir(mode=PRIVATE_DIRECTORY)
    write_new(layout.authority_certificate, authority.certificate_pem)
    write_new(layout.authority_key, authority.key_pem)
    for role in CLIENT_ROLES:
        step(f"{role}.pem")
        write_new(layout.certificate(role), authority.issue(role).pem)
    layout.nodes.mkdir(mode=PRIVATE_DIRECTORY)
    for node in manifest.nodes:
        step(f"nodes/{node.name}")
        write_node(layout.node(node.name), node, manifest, authority)


def write_node(
    layout: NodeLayout, node: NodeEntry, manifest: Manifest, authority: Authority, *, joins: bool = False
) -> None:
    """The directory of a node as it is born: who it is, its certificate, and a manager's log: genesis, or empty if it
    `joins` a cluster that has been born already."""
    layout.directory.mkdir(mode=PRIVATE_DIRECTORY)
    layout.tasks.mkdir(mode=PRIVATE_DIRECTORY)
    write_new(layout.birth, encode_json(NodeBirth(node_id=node.id, manifest=manifest)).encode())
    write_new(layout.authority_certificate, authority.certificate_pem)
    write_new(layout.certificate, authority.issue(peerage_of(node), node.id, node.name).pem)
    write_new(layout.task_certificate, authority.issue(PeerRole.TASK, node.id, node.name).pem)
    if node.role is NodeRole.MANAGER:
        RaftStorage.create(
            layout.raft_of(node),
            node.member_id,
            None if joins else genesis(manifest),
            segment_bytes=FIRST_SEGMENT_BYTES,
        )


def genesis(manifest: Manifest) -> Configuration:
    """The configuration that every manager's log begins with."""
    return Configuration(voters=tuple(Member(node.id, node.name, node.address) for node in manifest.managers))


# ------------------------------------------------------------------------------------------------------- before a start


def repair_node(layout: Layout, node: NodeEntry, manifest: Manifest) -> str:
    """What is wrong with the node's directory, as one sentence; "" if it can be started. A worker's that is gone is made
    again, atomically."""
    own = layout.node(node.name)
    if why := _mismatch(own, node, manifest):
        return why
    if own.birth.exists() and (node.role is NodeRole.WORKER or own.raft_of(node).is_dir()):
        return ""
    if node.role is NodeRole.MANAGER:
        what = (
            "is gone"
            if not own.directory.exists()
            else "has lost its " + ("log" if own.birth.exists() else "node.json")
        )
        return (
            f"its directory {own.directory} {what}; a manager's directory is never recreated, because a lost vote could "
            f"elect two leaders; replace the node: {anew(node)}"
        )
    new = NodeLayout(own.directory.with_name(f".{node.name}.new"))
    if new.directory.exists():
        shutil.rmtree(new.directory)
    write_node(new, node, manifest, read_authority(layout))
    sync_directories(new.directory)
    if own.directory.exists():
        shutil.rmtree(own.directory)
    new.directory.rename(own.directory)
    REAL.sync_directory(layout.nodes)
    return ""


def _mismatch(own: NodeLayout, node: NodeEntry, manifest: Manifest) -> str:
    """Another node's directory under this one's name, of whatever cluster: it would run as that one, under this one's
    switches. "" if it is none, or cannot be read, which the node's start will say."""
    try:
        birth = decode_json(own.birth.read_bytes(), NodeBirth)
    except (OSError, MalformedObject):
        return ""
    if (birth.manifest.id, birth.node_id) == (manifest.id, node.id):
        return ""
    found = birth.manifest.node(birth.node_id)
    whose = found.name if found is not None else birth.node_id
    if birth.manifest.id != manifest.id:
        whose += f" of another cluster, {birth.manifest.name}"
    elif whose == node.name:
        whose = f"an earlier {whose}"
    else_do = f"or run {anew(node)}"
    if node.role is NodeRole.WORKER:
        else_do = "or move this one away and run swarmtui up to create a new one"
    return f"its directory {own.directory} belongs to {whose}; restore the original, {else_do}"


def anew(node: NodeEntry) -> str:
    """The commands that put a new manager in the place of a lost one."""
    labels = "".join(f" --label {shlex.quote(f'{key}={value}')}" for key, value in node.labels.items())
    return f"swarmtui node rm --force {node.name} && swarmtui swarm join --role manager --name {node.name}{labels}"


# ------------------------------------------------------------------------------------------------------------- choices


def _manifest(definition: ClusterFile, layout: Layout, files: Sequence[str]) -> Manifest:
    addresses = _addresses(definition)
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
    )


def _addresses(definition: ClusterFile) -> dict[str, str]:
    """The address of every node by name: the file's, else a port that is free now, no two alike."""
    chosen = {node.name: node.address for node in definition.nodes if node.address is not None}
    taken = {int(address.rpartition(":")[2]) for address in chosen.values()}
    if len(set(chosen.values())) != len(chosen):
        raise CreationFailed("two nodes have the same address; use different addresses or omit `address`")
    taken |= {port.published_port for service in definition.services.values() for port in service.endpoint_spec.ports}
    first, last = definition.task_ports
    for node in definition.nodes:
        if node.name not in chosen:
            port = free_port(lambda port: port in taken or first <= port <= last)
            taken.add(port)
            chosen[node.name] = f"127.0.0.1:{port}"
    return chosen


def free_port(excluded: Callable[[int], bool]) -> int:
    """A port that is free now. Raises CreationFailed."""
    for _ in range(PORT_DRAWS_MAX):
        port = random.choice(NODE_PORTS)
        if not excluded(port) and is_free(port):
            return port
    raise CreationFailed(
        f"no free port found between {NODE_PORTS[0]} and {NODE_PORTS[-1]}; set `address` for each node"
    )


@contextmanager
def _alone_in(base: Path) -> Iterator[None]:
    """Holds the lock on this directory: waits while another creation goes on here."""
    if not base.is_dir():
        raise CreationFailed(f"no such directory: {base}")
    descriptor = os.open(base, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
