"""Adding, readdressing, removing and promoting nodes on disk, including crashes between the steps."""

import json
import shutil
from pathlib import Path

import attrs
import pytest

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.host.provision import node_directories
from swarmtui.host.provision.create import create_cluster, repair_node
from swarmtui.host.provision.node_directories import (
    NodeChangeRefused,
    change_role,
    forget_node,
    make_node,
    move_node,
    read_node_entry,
    reconcile_manifest,
)
from swarmtui.host.roles import has_new_role
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Node
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeRole
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.storage.directory import open_node_directory
from swarmtui.storage.log import RaftStorage
from swarmtui.wire.calls import PeerRole
from tests.host.helpers import small_file
from tests.support.certificates import identity_of_pem

OTHERS = Configuration((Member("a", "n1", "127.0.0.1:1"),))


@pytest.fixture
def created(tmp_path: Path) -> tuple[Layout, Manifest]:
    return Layout(tmp_path / ".swarmtui"), create_cluster(small_file(2, 1), tmp_path)


def entry(name: str, role: NodeRole = NodeRole.WORKER, address: str = "") -> NodeEntry:
    return NodeEntry(id=f"id{name}", name=name, role=role, address=address)


def test_a_manager_that_joins_has_a_certificate_and_an_empty_log(created: tuple[Layout, Manifest]):
    layout, manifest = created
    manifest, made = make_node(layout, manifest, entry("n9", NodeRole.MANAGER))
    assert read_manifest(layout.directory) == manifest
    assert made.address not in [node.address for node in manifest.nodes if node.name != "n9"]
    assert identity_of_pem(layout.node("n9").certificate.read_bytes()).role is PeerRole.MANAGER
    storage = RaftStorage.open(layout.node("n9").raft_path(made), made.member_id, introduction=OTHERS)
    assert storage.restored.entries == ()
    storage.close()


def test_a_duplicate_name_or_address_is_refused(created: tuple[Layout, Manifest]):
    layout, manifest = created
    with pytest.raises(NodeChangeRefused, match="node n1 already exists"):
        make_node(layout, manifest, entry("n1"))
    with pytest.raises(NodeChangeRefused, match="is the address of n1"):
        make_node(layout, manifest, entry("n9", address=manifest.nodes[0].address))
    assert read_manifest(layout.directory) == manifest
    assert not layout.node("n9").directory.exists()


@pytest.mark.parametrize("address", ["0.0.0.0:7199", "10.0.0.1:7199", "n9.example:7199", "127.0.0.1:0"])
def test_an_address_outside_loopback_is_refused(created: tuple[Layout, Manifest], address: str):
    """The host must check this itself, because any program can call it without the command line."""
    layout, manifest = created
    with pytest.raises(NodeChangeRefused, match="expected a loopback address"):
        make_node(layout, manifest, entry("n9", address=address))
    with pytest.raises(NodeChangeRefused, match="expected a loopback address"):
        move_node(layout, manifest, manifest.nodes[0], address)
    assert not layout.node("n9").directory.exists()


def test_a_directory_left_by_a_crash_is_replaced(created: tuple[Layout, Manifest], monkeypatch):
    layout, manifest = created
    with monkeypatch.context() as crashing:
        crashing.setattr(
            node_directories, "write_manifest", lambda layout, manifest: (_ for _ in ()).throw(OSError(5, "power"))
        )
        with pytest.raises(NodeChangeRefused, match="power"):
            make_node(layout, manifest, entry("n9"))
    assert layout.node("n9").directory.exists()
    manifest, _ = make_node(layout, manifest, attrs.evolve(entry("n9"), id="another"))
    known = read_node_entry(layout.node("n9"))
    assert known is not None
    assert known.id == "another"


def test_removing_a_node_deletes_its_entry_and_directory(created: tuple[Layout, Manifest]):
    layout, manifest = created
    after = forget_node(layout, manifest, manifest.nodes[2])
    assert [node.name for node in after.nodes] == ["n1", "n2"]
    assert read_manifest(layout.directory) == after
    assert not layout.node("n3").directory.exists()


def test_each_promotion_creates_a_new_log_and_demotion_discards_it(created: tuple[Layout, Manifest]):
    layout, manifest = created
    worker = manifest.nodes[2]
    manifest = change_role(layout, manifest, worker, NodeRole.MANAGER, 1, 10)
    manager = manifest.nodes[2]
    assert (manager.role, manager.member_id, manager.role_version) == (NodeRole.MANAGER, f"{worker.id}.1", 10)
    assert repair_node(layout, manager, manifest) is None
    own = layout.node("n3")
    assert identity_of_pem(own.certificate.read_bytes()).role is PeerRole.MANAGER
    with open_node_directory(own.directory) as opened:
        assert opened.raft == own.directory / "raft-1"
        assert opened.obsolete_raft_directories() == []

    manifest = change_role(layout, manifest, manager, NodeRole.WORKER, 1, 20)
    assert identity_of_pem(own.certificate.read_bytes()).role is PeerRole.WORKER
    with open_node_directory(own.directory) as opened:
        assert opened.obsolete_raft_directories() == [own.directory / "raft-1"]
    manifest = change_role(layout, manifest, manifest.nodes[2], NodeRole.MANAGER, 2, 30)
    with open_node_directory(own.directory) as opened:
        assert opened.raft == own.directory / "raft-2"
        assert opened.obsolete_raft_directories() == [own.directory / "raft-1"]


def test_a_role_change_is_recorded_even_if_the_nodes_directory_is_lost(created: tuple[Layout, Manifest]):
    layout, manifest = created
    for path, role in (("n3", NodeRole.MANAGER), ("n2", NodeRole.WORKER)):
        shutil.rmtree(layout.node(path).directory)
        known = manifest.node(path)
        assert known is not None
        manifest = change_role(layout, manifest, known, role, 1, 10)
    lost, worker = manifest.nodes[2], manifest.nodes[1]
    assert "node rm --force n3" in str(repair_node(layout, lost, manifest))
    assert repair_node(layout, worker, manifest) is None
    known = read_node_entry(layout.node("n2"))
    assert known == worker


def test_a_broken_certificate_authority_refuses_the_change(created: tuple[Layout, Manifest]):
    layout, manifest = created
    layout.authority_key.write_text("no key")
    with pytest.raises(NodeChangeRefused, match="n3 cannot become a manager: invalid CA certificate or key"):
        change_role(layout, manifest, manifest.nodes[2], NodeRole.MANAGER, 1, 10)
    with pytest.raises(NodeChangeRefused, match="cannot create n9"):
        make_node(layout, manifest, entry("n9"))
    assert read_manifest(layout.directory) == manifest


def test_a_log_that_node_json_refers_to_is_never_recreated(created: tuple[Layout, Manifest]):
    """The host died between writing node.json and cluster.json, and the node has since voted and lost its log."""
    layout, manifest = created
    worker = manifest.nodes[2]
    change_role(layout, manifest, worker, NodeRole.MANAGER, 1, 10)
    log = layout.node("n3").directory / "raft-1"
    for path in log.iterdir():
        path.unlink()
    log.rmdir()
    again = change_role(layout, manifest, worker, NodeRole.MANAGER, 1, 10)
    assert not log.exists()
    assert "node rm --force n3" in str(repair_node(layout, again.nodes[2], again))


def test_cluster_json_is_updated_from_the_nodes_own_files(created: tuple[Layout, Manifest]):
    layout, manifest = created
    moved, n1 = move_node(layout, manifest, manifest.nodes[0], "127.0.0.1:9")
    assert n1.address == "127.0.0.1:9"
    node_directories.write_manifest(layout, manifest)  # as if the host had crashed before updating it
    assert reconcile_manifest(layout, read_manifest(layout.directory)) == moved
    assert read_manifest(layout.directory) == moved


def test_an_outdated_record_does_not_change_the_role():
    known = attrs.evolve(entry("n3"), role_version=20)
    old = Node(id="idn3", spec=NodeSpec(), role=NodeRole.MANAGER, promotions=1, version=10)
    assert not has_new_role(known, old)
    assert has_new_role(known, attrs.evolve(old, version=21))
    assert not has_new_role(known, attrs.evolve(old, version=21, role=NodeRole.WORKER, promotions=0))


def test_a_manifest_of_the_first_release_gets_a_newer_format_number(created: tuple[Layout, Manifest]) -> None:
    layout, _ = created
    written = json.loads(layout.manifest.read_text())
    written.pop("format", None)
    layout.manifest.write_text(json.dumps(written))  # as the first release wrote it
    reconcile_manifest(layout, read_manifest(layout.directory))
    assert json.loads(layout.manifest.read_text())["format"] > 1
