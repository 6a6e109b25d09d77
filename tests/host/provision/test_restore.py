"""A backup becomes a new cluster with the same services and keys, new IDs, and higher versions."""

import os
from collections.abc import Callable
from pathlib import Path

import attrs
import pytest

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.host.provision.create import ClusterExists, CreationFailed, create_cluster
from swarmtui.host.provision.recovery import replay_log
from swarmtui.host.provision.restore import StateWriter, build_cluster_file, initial_state, read_backup, read_copy
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.operations import Create, Put, Transaction
from swarmtui.objects.records import Cluster, KeyValue, Lease, Node, Secret, Service, Task
from swarmtui.objects.specs import NodeSpec, ServiceSpec
from swarmtui.objects.states import Availability, TaskState
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.storage.backup import BackupWriter, Head
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.recovery import INDEXES_SKIPPED, index_and_term_bounds
from swarmtui.store import Frozen, Store
from tests.host.helpers import small_file

OLD_INDEX = 40


class Crashed(BaseException):
    """A simulated power failure."""


def saved_store() -> Store:
    store = Store()
    for index in range(1, OLD_INDEX):
        store.skip(index, 3)
    operations = (
        Create(Cluster(id="old", name="old", shutting_down=True)),
        Create(Node(id="gone", spec=NodeSpec(name="n1"))),
        Create(Service(id="s1", spec=ServiceSpec(name="web"))),
        Create(Task(id="t1", service_id="s1", service_name="web", slot=1, node_id="gone")),
        Create(Secret(id="x1", name="password", data=b"secret")),
        Put("color", b"green"),
        Create(Lease(id="l1", holder="deployer", ttl_s=10.0)),
        Put("locks/deploy", b"deployer", 0, "l1"),
    )
    results = store.apply(OLD_INDEX, 3, encode_transactions([encode(Transaction(operations))], 5.0))
    assert not results[0].text, results
    return store


@pytest.fixture
def backup(tmp_path: Path) -> Path:
    store = saved_store()
    manifest = create_cluster(small_file(3, 1), _directory(tmp_path / "old"))
    head = Head(cluster=manifest.id, index=OLD_INDEX, term=3, taken_at=9.0, saved_by="n1", manifest=manifest)
    path = tmp_path / "dev.swarm"
    writer = BackupWriter(path, head)
    for piece in store.freeze().chunks():
        writer.put(piece)
    writer.finish()
    writer.close()
    return path


def _directory(path: Path) -> Path:
    path.mkdir()
    return path


def state_of(layout: Layout, manifest: Manifest, name: str) -> tuple[RaftStorage, Frozen]:
    node = manifest.node(name)
    assert node is not None
    storage = RaftStorage.open(layout.node(name).raft_path(node), node.member_id)
    storage.close()
    return storage, replay_log(storage)


def test_every_restored_manager_starts_with_the_same_state(backup: Path, tmp_path: Path) -> None:
    read = read_backup(backup)
    base = _directory(tmp_path / "new")
    manifest = create_cluster(small_file(5, 1), base, plant=StateWriter(read))
    layout = Layout(base / ".swarmtui")
    assert manifest.id != read.head.cluster
    states = [state_of(layout, manifest, node.name) for node in manifest.managers]
    digests = set()
    for storage, frozen in states:
        store = Store()
        store.adopt(frozen)
        digests.add(store.digest())
        assert storage.restored.snapshot is not None
        assert storage.restored.snapshot.index == frozen.index == index_and_term_bounds(manifest.created_at)[0]
        assert {voter.id for voter in storage.restored.configuration.voters} == {n.id for n in manifest.managers}
        assert (storage.restored.hard_state.term, frozen.term) == (1, 1)
    assert len(digests) == 1
    assert store.keys()[0].value == b"green"
    assert store.keys()[0].version == OLD_INDEX
    assert store.by_name(Service, "web") is not None
    assert [secret.data for secret in store.all(Secret)] == [b"secret"]
    assert {node.id for node in store.all(Node)} == {node.id for node in manifest.nodes}
    assert [(task.node_id, task.status.state) for task in store.all(Task)] == [
        (manifest.nodes[0].id, TaskState.SHUTDOWN)
    ]
    (cluster,) = store.all(Cluster)
    assert (cluster.id, cluster.name, cluster.shutting_down) == (manifest.id, "test", False)


def test_restoring_a_backup_twice_never_repeats_a_version(backup: Path, tmp_path: Path) -> None:
    """Versions serve as fencing tokens, so a repeated version would admit a late write from the other cluster."""
    read = read_backup(backup)
    state, old = read.state, read.head.manifest
    manifest = create_cluster(small_file(1, 0), _directory(tmp_path / "new"))
    first, second = (
        initial_state(state, attrs.evolve(manifest, created_at=manifest.created_at + later_s), old).index
        for later_s in (0, 60)
    )
    assert second - first == 60 * 100_000, "more than the first can have written in this minute"
    unset = initial_state(state, attrs.evolve(manifest, created_at=5.0), old)
    assert unset.index == OLD_INDEX + INDEXES_SKIPPED, "a clock that is not set counts for nothing"
    assert initial_state(attrs.evolve(state, index=second), manifest, old).index == second + INDEXES_SKIPPED, (
        "nor one put back"
    )


def test_locks_of_the_old_cluster_are_free_in_the_new_one(backup: Path, tmp_path: Path) -> None:
    """Their holders cannot renew them in the new cluster, so waiting for them would be pointless."""
    read = read_backup(backup)
    assert read.state.leased == ("locks/deploy",)
    base = _directory(tmp_path / "new")
    manifest = create_cluster(small_file(1, 0), base, plant=StateWriter(read))
    store = Store()
    store.adopt(state_of(Layout(base / ".swarmtui"), manifest, "n1")[1])
    assert store.count(KeyValue) == 1
    assert (store.get(KeyValue, "locks/deploy"), store.all(Lease)) == (None, [])


def test_without_a_cluster_file_the_backups_nodes_and_settings_are_used(backup: Path) -> None:
    read = read_backup(backup)
    wish = build_cluster_file(read.head)
    assert [(node.name, node.role, node.address) for node in wish.nodes] == [
        (node.name, node.role, None) for node in read.head.manifest.nodes
    ]
    assert wish.raft == read.head.manifest.raft
    assert wish.services == {}


def test_a_nodes_changed_availability_and_labels_are_restored(backup: Path, tmp_path: Path) -> None:
    read = read_backup(backup)
    old = read.head.manifest
    changed = {
        node.id: Node(
            id=node.id, spec=NodeSpec(name=node.name, labels={"disk": "ssd"}, availability=Availability.DRAIN)
        )
        for node in old.nodes[:2]
    }
    state = attrs.evolve(read.state, tables={**read.state.tables, Node.TABLE: changed})
    manifest = create_cluster(build_cluster_file(read.head), _directory(tmp_path / "new"))
    n1, n2, n3, n4 = manifest.nodes
    manifest = attrs.evolve(manifest, nodes=(n1, attrs.evolve(n2, labels={"said": "anew"}), n3, n4))
    born = initial_state(state, manifest, old).tables[Node.TABLE]
    assert (born[n1.id].spec.availability, born[n1.id].spec.labels) == (Availability.DRAIN, {"disk": "ssd"})
    assert (born[n2.id].spec.availability, born[n2.id].spec.labels) == (Availability.ACTIVE, {"said": "anew"})
    assert born[n3.id].spec.labels == n3.labels


def test_a_crash_during_a_restore_leaves_no_cluster(backup: Path, tmp_path: Path) -> None:
    read = read_backup(backup)
    base = _directory(tmp_path / "new")

    def crash(name: str) -> None:
        if name == "state of n2":
            raise Crashed

    with pytest.raises(Crashed):
        create_cluster(small_file(3, 0), base, plant=StateWriter(read), step=crash)
    assert not (base / ".swarmtui").exists()
    create_cluster(small_file(3, 0), base, plant=StateWriter(read))
    assert (base / ".swarmtui").is_dir()


def test_a_backup_with_an_invalid_state_is_refused(backup: Path, tmp_path: Path) -> None:
    head = read_backup(backup).head
    for name, pieces in (("rubbish", [b"rubbish" * 9]), ("half", list(saved_store().freeze().chunks())[:-1])):
        writer = BackupWriter(tmp_path / name, head)
        for piece in pieces:
            writer.put(piece)
        writer.finish()
        with pytest.raises(CreationFailed, match="cannot read the state in"):
            read_backup(tmp_path / name)
    (tmp_path / "text").write_text("a long text that is no backup")
    with pytest.raises(CreationFailed, match="is not a cluster backup"):
        read_backup(tmp_path / "text")


# ------------------------------------------------------------------------------------------------------------ copies


def put(layout: Layout, manifest: Manifest, name: str, last: int) -> None:
    """Write the keys k2..k<last> to this manager's log."""
    node = manifest.node(name)
    assert node is not None
    storage = RaftStorage.open(layout.node(name).raft_path(node), node.member_id)
    entries = tuple(
        Entry(i, 1, EntryKind.TRANSACTIONS, encode_transactions([encode(Transaction((Put(f"k{i}", b"v"),)))], 1.0))
        for i in range(2, last + 1)
    )
    storage.write(Write(1, HardState(1, "", last), None, entries))
    storage.close()


@pytest.fixture
def copied(tmp_path: Path) -> tuple[Layout, Manifest]:
    """A cluster of three managers, of which n2 has the longest log."""
    base = _directory(tmp_path / "copied")
    manifest, layout = create_cluster(small_file(3, 1), base), Layout(base / ".swarmtui")
    for name, last in (("n1", 5), ("n2", 9), ("n3", 7)):
        put(layout, manifest, name, last)
    return layout, manifest


def damage(layout: Layout, name: str) -> None:
    segment = layout.node(name).directory / "raft" / "00000001.log"
    data = bytearray(segment.read_bytes())
    data[100] ^= 1
    segment.write_bytes(data)


def test_a_copy_is_read_from_its_most_advanced_readable_manager(copied: tuple[Layout, Manifest]) -> None:
    layout, _ = copied
    assert (read_copy(layout.directory).head.saved_by, read_copy(layout.directory).state.index) == ("n2", 9)
    damage(layout, "n2")
    assert (read_copy(layout.directory).head.saved_by, read_copy(layout.directory).state.index) == ("n3", 7)
    for name in ("n1", "n3"):
        damage(layout, name)
    refusal = r"cannot read any manager's data in the copy .*; to delete the copy's data and start from scratch"
    with pytest.raises(CreationFailed, match=refusal):
        read_copy(layout.directory)


@pytest.mark.parametrize("crash_at", ["", "state of n2", "put the old one away", "rename", "sync the name"])
def test_replacing_a_copy_keeps_its_keys_and_volumes_across_a_crash(
    copied: tuple[Layout, Manifest], crash_at: str
) -> None:
    layout, old = copied
    base = layout.directory.parent
    rows = layout.directory / "volumes" / "data" / "rows"
    rows.parent.mkdir(parents=True)
    rows.write_text("twelve orders")

    def may_replace(directory: Path) -> bool:
        return read_manifest(directory).id == old.id

    def step(name: str) -> None:
        if name == crash_at:
            raise Crashed

    def separate(step: Callable[[str], None]) -> Manifest:
        found = read_copy(layout.directory)
        return create_cluster(
            build_cluster_file(found.head), base, plant=StateWriter(found), may_replace=may_replace, step=step
        )

    if crash_at:
        with pytest.raises(Crashed):
            separate(step)
        with pytest.raises(ClusterExists):
            create_cluster(small_file(1, 0), base)  # recovers either the old or the new cluster
    if crash_at != "sync the name":
        separate(lambda name: None)
    new = read_manifest(layout.directory)
    assert new.id != old.id
    assert rows.read_text() == "twelve orders"
    assert not {node.address for node in new.nodes} & {node.address for node in old.nodes}
    assert sorted(state_of(layout, new, "n1")[1].tables["kv"]) == [f"k{i}" for i in range(2, 10)]
    assert [path.name for path in base.iterdir()] == [".swarmtui"]


def test_a_pipe_or_an_unrelated_directory_is_refused_as_a_backup(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe.swarm")
    with pytest.raises(CreationFailed, match=r"pipe\.swarm is a pipe"):
        read_backup(tmp_path / "pipe.swarm")
    with pytest.raises(CreationFailed, match="contains neither a backup nor a cluster"):
        read_copy(tmp_path)
