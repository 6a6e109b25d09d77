"""A cluster is created atomically and only once, and a manager's directory is never recreated."""

import errno
import os
import random
import shutil
import stat
import threading
from collections.abc import Callable
from pathlib import Path

import attrs
import pytest

from swarmtui.datadir.certificates import renew_certificates
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.host.provision.create import (
    ClusterExists,
    CreationFailed,
    create_cluster,
    repair_node,
)
from swarmtui.host.provision.node_directories import forget_node, make_node, reconcile_manifest
from swarmtui.objects.encoding.codec import decode_json
from swarmtui.objects.manifest import Manifest, NodeBirth, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.platforms.free_ports import free_port, is_free
from swarmtui.project.cluster_file import parse_cluster_file
from swarmtui.storage.errors import DiskFailure
from swarmtui.wire.authority import CERTIFICATE_VALIDITY_DAYS
from swarmtui.wire.calls import PeerRole
from tests.host.helpers import small_file
from tests.support.certificates import identity_of_pem

DAY_S = 86_400.0


class Crashed(BaseException):
    """A simulated power failure."""


def test_a_new_cluster_has_everything_its_start_needs(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(3, 2), tmp_path, files=[tmp_path / "cluster.toml"])
    layout = Layout(tmp_path / ".swarmtui")
    assert read_manifest(layout.directory) == manifest
    assert manifest.cluster_file == "cluster.toml"
    assert [node.name for node in manifest.nodes] == ["n1", "n2", "n3", "n4", "n5"]
    assert len({node.address for node in manifest.nodes}) == len({node.id for node in manifest.nodes}) == 5
    for node in manifest.nodes:
        own = layout.node(node.name)
        assert decode_json(own.node_json.read_bytes(), NodeBirth) == NodeBirth(node_id=node.id, manifest=manifest)
        identity = identity_of_pem(own.certificate.read_bytes())
        assert (identity.cluster, identity.node_id, identity.role.value) == (manifest.id, node.id, node.role.value)
        assert own.raft_path(node).exists() is (node in manifest.managers)
    assert identity_of_pem(layout.certificate("observer").read_bytes()).role is PeerRole.OBSERVER
    assert (layout.directory / ".gitignore").read_text() == "*\n"


def test_a_new_cluster_is_unreadable_to_other_users(tmp_path: Path) -> None:
    create_cluster(small_file(), tmp_path)
    for path, directories, files in os.walk(tmp_path / ".swarmtui"):
        for name in (*directories, *files):
            mode = stat.S_IMODE((Path(path) / name).stat().st_mode)
            assert mode & 0o077 == 0, f"{name} has mode {mode:o}"


def test_no_file_holds_an_absolute_path_except_the_home_field(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(), tmp_path, files=[tmp_path / "cluster.toml"])
    assert manifest.home == str(tmp_path / ".swarmtui")
    home = f'"home": "{manifest.home}"'.encode()  # the one absolute path, used to detect a copy
    for path in (tmp_path / ".swarmtui").rglob("*"):
        if path.is_file():
            said = path.read_bytes().replace(home, b"")
            assert str(tmp_path).encode() not in said, f"{path} names an absolute path"


def test_a_crash_at_any_step_leaves_no_cluster_and_the_next_creation_works(tmp_path: Path) -> None:
    steps: list[str] = []
    create_cluster(small_file(2, 1), tmp_path, step=steps.append)
    shutil.rmtree(tmp_path / ".swarmtui")
    assert len(steps) > 8
    for crash_at in steps[: steps.index("sync the name")]:

        def step(name: str, crash_at: str = crash_at) -> None:
            if name == crash_at:
                raise Crashed(name)

        with pytest.raises(Crashed):
            create_cluster(small_file(2, 1), tmp_path, step=step)
        assert not (tmp_path / ".swarmtui").exists(), f"after a crash at {crash_at}"
    manifest = create_cluster(small_file(2, 1), tmp_path)
    assert read_manifest(tmp_path / ".swarmtui") == manifest
    assert not (tmp_path / ".swarmtui.new").exists()


def test_two_creations_at_once_make_one_cluster(tmp_path: Path) -> None:
    made: list[str] = []
    refused: list[str] = []

    def create() -> None:
        try:
            made.append(create_cluster(small_file(), tmp_path).id)
        except ClusterExists as error:
            refused.append(str(error))

    threads = [threading.Thread(target=create) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert made == [read_manifest(tmp_path / ".swarmtui").id]
    assert len(refused) == 3


def test_configured_addresses_are_kept_and_missing_ones_are_chosen(tmp_path: Path) -> None:
    text = """
[cluster]
managers = 2
[nodes.n1]
address = "127.0.0.1:7101"
"""
    manifest = create_cluster(parse_cluster_file(text, environment={}, name="test"), tmp_path)
    assert manifest.nodes[0].address == "127.0.0.1:7101"
    assert 10_000 <= int(manifest.nodes[1].address.rpartition(":")[2]) < 20_000


@pytest.mark.skipif(os.geteuid() == 0, reason="nothing is unwritable to root")
def test_creation_in_an_unwritable_directory_fails(tmp_path: Path) -> None:
    tmp_path.chmod(0o500)
    with pytest.raises(CreationFailed, match="not writable"):
        create_cluster(small_file(), tmp_path)


def test_a_full_disk_is_reported_in_one_line_and_leaves_nothing(tmp_path: Path) -> None:
    def plant_on_a_full_disk(*_: object) -> None:
        raise DiskFailure("creation", tmp_path / "raft", OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)))

    with pytest.raises(CreationFailed, match=r"^cannot create the cluster in .*: No space left on device$"):
        create_cluster(small_file(), tmp_path, plant=plant_on_a_full_disk)
    assert list(tmp_path.iterdir()) == [], "what was begun takes no space"


def test_a_permission_error_names_the_project_directory(tmp_path: Path) -> None:
    def deny(name: str) -> None:
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(tmp_path / ".swarmtui.new"))

    with pytest.raises(CreationFailed) as failed:
        create_cluster(small_file(), tmp_path, step=deny)
    assert str(failed.value) == f"{tmp_path} is not writable; choose another directory"


def test_creation_in_a_missing_directory_fails(tmp_path: Path) -> None:
    with pytest.raises(CreationFailed, match="no such directory"):
        create_cluster(small_file(), tmp_path / "absent")


def test_a_file_system_without_permissions_is_refused_at_once(tmp_path: Path) -> None:
    """Examples are exFAT, SMB and WSL's /mnt/c, where later commands would not trust the cluster."""

    def as_there(step: str) -> None:
        if step == "sync":
            (tmp_path / ".swarmtui.new").chmod(0o777)

    with pytest.raises(CreationFailed, match=r"does not support owners and permissions.* use another file system"):
        create_cluster(small_file(1, 0), tmp_path, step=as_there)
    assert list(tmp_path.iterdir()) == []


def test_a_missing_invalid_or_newer_manifest_is_reported(tmp_path: Path) -> None:
    with pytest.raises(UnreadableCluster, match="is not a cluster directory"):
        read_manifest(tmp_path)
    (tmp_path / "cluster.json").write_text('{"id": 7}')
    with pytest.raises(UnreadableCluster, match="cannot be read"):
        read_manifest(tmp_path)
    (tmp_path / "cluster.json").write_text('{"format": 9, "clusters": []}')
    with pytest.raises(UnreadableCluster, match="has format 9, this version reads 2; upgrade swarmtui"):
        read_manifest(tmp_path)


@pytest.mark.parametrize("harm", [Path.unlink, lambda path: path.write_bytes(b"{"), lambda path: path.write_bytes(b"")])
def test_a_lost_cluster_json_is_rebuilt_from_the_nodes_files(tmp_path: Path, harm: Callable[[Path], object]) -> None:
    manifest = create_cluster(small_file(4, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    manifest, _ = make_node(layout, manifest, NodeEntry(id="late", name="n10b", role=NodeRole.WORKER, address=""))
    manifest = forget_node(layout, manifest, manifest.nodes[2])
    shutil.copytree(layout.node("n1").directory, layout.nodes / "n1-backup")
    (tmp_path / "other").mkdir()
    create_cluster(small_file(3, 0), tmp_path / "other")
    shutil.copytree(tmp_path / "other/.swarmtui/nodes/n3", layout.nodes / "n3")
    harm(layout.manifest)
    known = read_manifest(layout.directory)
    assert known == attrs.evolve(manifest, home="")
    assert reconcile_manifest(layout, known) == manifest
    assert decode_json(layout.manifest.read_bytes(), Manifest) == manifest


def test_a_permission_error_names_the_manifest_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def deny(path: Path) -> bytes:
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(path))

    monkeypatch.setattr(Path, "read_bytes", deny)
    with pytest.raises(UnreadableCluster) as unreadable:
        read_manifest(tmp_path)
    assert str(unreadable.value) == f"{tmp_path / 'cluster.json'} cannot be read: Permission denied"


# ------------------------------------------------------------------------------------------------------- before a start


def test_a_lost_manager_directory_is_never_recreated(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(3, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    shutil.rmtree(layout.node("n2").directory)
    why = str(repair_node(layout, manifest.nodes[1], manifest))
    assert "is gone" in why
    assert "swarmtui node rm --force n2" in why
    assert why.endswith("swarmtui swarm join --role manager --name n2 --label zone=b"), (
        "up would miss the label each time"
    )
    assert not layout.node("n2").directory.exists()


def test_a_manager_that_lost_its_log_is_not_started(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(3, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    shutil.rmtree(layout.node("n1").directory / "raft")
    assert "has lost its log" in str(repair_node(layout, manifest.nodes[0], manifest))


def test_a_directory_with_another_nodes_data_is_refused(tmp_path: Path) -> None:
    """If two swapped directories were started, `kill n1` would kill n2."""
    manifest = create_cluster(small_file(3, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    (tmp_path / "other").mkdir()
    create_cluster(small_file(3, 1), tmp_path / "other")
    n1, n2, n4 = (layout.node(name).directory for name in ("n1", "n2", "n4"))
    shutil.rmtree(n1)
    shutil.copytree(n2, n1)
    assert str(repair_node(layout, manifest.nodes[0], manifest)) == (
        f"its directory {n1} belongs to n2; restore the original, or run swarmtui node rm --force n1 && "
        "swarmtui swarm join --role manager --name n1 --label zone=a"
    )
    for here in (n2, n4):
        shutil.rmtree(here)
        shutil.copytree(tmp_path / "other" / ".swarmtui" / "nodes" / here.name, here)
    assert "belongs to n2 of another cluster, test; " in str(repair_node(layout, manifest.nodes[1], manifest))
    assert str(repair_node(layout, manifest.nodes[3], manifest)).endswith(
        "restore the original, or move this one away and run swarmtui up to create a new one"
    )
    assert repair_node(layout, manifest.nodes[2], manifest) is None


def test_a_lost_worker_directory_is_recreated_with_the_same_id(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(3, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    worker = manifest.nodes[3]
    shutil.rmtree(layout.node(worker.name).directory)
    assert repair_node(layout, worker, manifest) is None
    own = layout.node(worker.name)
    assert decode_json(own.node_json.read_bytes(), NodeBirth).node_id == worker.id
    assert identity_of_pem(own.certificate.read_bytes()).role is PeerRole.WORKER
    assert sorted(path.name for path in layout.nodes.iterdir()) == ["n1", "n2", "n3", "n4"]


def test_certificates_past_half_their_life_are_renewed_with_the_same_identity(tmp_path: Path) -> None:
    manifest = create_cluster(small_file(1, 1), tmp_path)
    layout = Layout(tmp_path / ".swarmtui")
    before = {path: path.read_bytes() for path in layout.private.rglob("*.pem") if path.parent != layout.authority}
    assert renew_certificates(layout, manifest, manifest.created_at + DAY_S) == []
    due = renew_certificates(layout, manifest, manifest.created_at + CERTIFICATE_VALIDITY_DAYS / 2 * DAY_S + DAY_S)
    assert due == ["admin", "observer", "host", "n1", "tasks of n1", "n2", "tasks of n2"]
    for path in (layout.certificate("admin"), layout.node("n1").certificate):
        assert path.read_bytes() != before[path]
        assert identity_of_pem(path.read_bytes()) == identity_of_pem(before[path])
        assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_a_nodes_port_is_not_chosen_again_before_the_node_listens(monkeypatch: pytest.MonkeyPatch) -> None:
    first = free_port(lambda _: False)
    draws, draw = [first], random.choice
    monkeypatch.setattr(random, "choice", lambda ports: draws.pop() if draws else draw(ports))
    assert free_port(lambda _: False) != first
    assert is_free(first)
