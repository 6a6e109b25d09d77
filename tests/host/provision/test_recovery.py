"""`force_new_cluster` keeps one manager's data, and the managers that it removes can no longer start."""

import shutil
from collections.abc import Callable
from pathlib import Path

import attrs
import pytest

from swarmtui.datadir.layout import Layout
from swarmtui.datadir.members import why_removed
from swarmtui.host.provision.create import create_cluster
from swarmtui.host.provision.recovery import (
    RecoveryRefused,
    force_new_cluster,
    lost_managers,
    replay_log,
    survey_managers,
)
from swarmtui.host.provision.survey import DirectoryCondition
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.operations import Put, Transaction
from swarmtui.raft.effects import HardState, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.storage.directory import open_node_directory
from swarmtui.storage.directory_age import Seen, record_start
from swarmtui.storage.log import RaftStorage
from swarmtui.storage.recovery import INDEXES_SKIPPED, TERMS_SKIPPED, index_and_term_bounds
from tests.host.helpers import small_file


@attrs.frozen
class Cluster:
    layout: Layout
    manifest: Manifest

    def storage(self, name: str) -> RaftStorage:
        node = self.manifest.node(name)
        assert node is not None
        return RaftStorage.open(self.layout.node(name).directory / "raft", node.id)

    def put(self, name: str, last: int, commit: int, term: int = 2) -> None:
        """Write the keys k2..k<last> to this manager's log, committed up to `commit`."""
        storage = self.storage(name)
        entries = tuple(
            Entry(
                index,
                term,
                EntryKind.TRANSACTIONS,
                encode_transactions([encode(Transaction((Put(f"k{index}", b"%d" % index),)))], 1.0),
            )
            for index in range(2, last + 1)
        )
        storage.write(Write(1, HardState(term, "", commit), None, entries))
        storage.close()

    def lose(self, name: str) -> None:
        shutil.rmtree(self.layout.node(name).directory)


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    manifest = create_cluster(small_file(3, 1), tmp_path)
    return Cluster(Layout(tmp_path / ".swarmtui"), manifest)


def test_survey_reports_intact_lost_damaged_and_running_managers(cluster: Cluster) -> None:
    cluster.put("n1", 5, 4)
    cluster.lose("n2")
    segment = cluster.layout.node("n3").directory / "raft" / "00000001.log"
    data = bytearray(segment.read_bytes())
    data[100] ^= 1
    segment.write_bytes(data)
    n1, n2, n3 = survey_managers(cluster.layout.directory)
    assert (n1.condition, n1.last_index, n1.last_term, n1.commit, n1.term) == (DirectoryCondition.INTACT, 5, 2, 4, 2)
    assert set(n1.voters) == {node.id for node in cluster.manifest.managers}
    assert (n2.condition, n2.text) == (DirectoryCondition.LOST, "its directory is gone")
    assert n3.condition is DirectoryCondition.DAMAGED
    assert "is damaged at byte" in n3.text
    with open_node_directory(cluster.layout.node("n1").directory):
        assert survey_managers(cluster.layout.directory)[0].condition is DirectoryCondition.RUNNING


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Callable[[float], None]:
    """Return a function that sets the wall clock used for new epochs."""
    return lambda now: monkeypatch.setattr("swarmtui.host.provision.recovery.wall_time", lambda: now)


def test_recovery_keeps_uncommitted_entries(cluster: Cluster, clock: Callable[[float], None]) -> None:
    clock(0.0)
    cluster.put("n1", 6, 3)
    epoch = force_new_cluster(cluster.layout.directory, "n1")
    ids = {node.name: node.id for node in cluster.manifest.nodes}
    assert (epoch.survivor, epoch.index, epoch.term) == ("n1", 6 + INDEXES_SKIPPED, 2 + TERMS_SKIPPED)
    assert set(epoch.removed_ids) == {ids["n2"], ids["n3"]}
    storage = cluster.storage("n1")
    frozen = replay_log(storage)
    storage.close()
    assert (frozen.index, frozen.term) == (epoch.index, epoch.term)
    assert sorted(frozen.tables["kv"]) == ["k2", "k3", "k4", "k5", "k6"]
    assert {row.version for row in frozen.tables["kv"].values()} == {2, 3, 4, 5, 6}  # the versions are unchanged
    again = force_new_cluster(cluster.layout.directory, "n1")
    assert again.index == epoch.index + INDEXES_SKIPPED


def test_a_later_epoch_starts_at_a_higher_index_and_term(cluster: Cluster, clock: Callable[[float], None]) -> None:
    """Otherwise agents that had seen n1's terms would ignore n2 forever."""
    now = cluster.manifest.created_at
    for name, last in (("n1", 9), ("n2", 5)):
        cluster.put(name, last, last)
    clock(now)
    first = force_new_cluster(cluster.layout.directory, "n1")
    cluster.lose("n1")
    clock(now + 60)
    second = force_new_cluster(cluster.layout.directory, "n2")
    assert (first.index, first.term) == index_and_term_bounds(now)
    assert (second.index, second.term) == index_and_term_bounds(now + 60)


def test_a_removed_manager_can_neither_start_nor_be_recovered_from(
    cluster: Cluster, clock: Callable[[float], None]
) -> None:
    clock(0.0)
    nodes = {node.name: node for node in cluster.manifest.nodes}
    assert why_removed(cluster.layout, cluster.manifest, nodes["n2"]) is None
    force_new_cluster(cluster.layout.directory, "n1")
    why = str(why_removed(cluster.layout, cluster.manifest, nodes["n2"]))
    assert why.startswith(f"it was removed from the cluster: n1 continued without it at index {1 + INDEXES_SKIPPED}")
    assert "swarmtui node demote n2" in why
    assert why_removed(cluster.layout, cluster.manifest, nodes["n1"]) is None
    assert survey_managers(cluster.layout.directory)[1].condition is DirectoryCondition.OUT
    with pytest.raises(RecoveryRefused, match="cannot recover the cluster from n2: it was removed"):
        force_new_cluster(cluster.layout.directory, "n2")


@pytest.mark.parametrize("what", ["running", "lost", "damaged", "worker", "nobody"])
def test_recovery_from_an_unusable_node_is_refused_and_changes_nothing(cluster: Cluster, what: str) -> None:
    name, reason = {
        "running": ("n1", "this node is already running"),
        "lost": ("n1", "does not exist"),
        "damaged": ("n1", "is damaged at byte"),
        "worker": ("n4", "n4 is not a manager of test"),
        "nobody": ("n9", "n9 is not a manager of test"),
    }[what]
    raft = cluster.layout.node("n1").directory / "raft"
    held = open_node_directory(cluster.layout.node("n1").directory) if what == "running" else None
    if what == "lost":
        shutil.rmtree(raft)
    elif what == "damaged":
        (raft / "00000001.log").write_bytes(b"rubbish")
    with pytest.raises(RecoveryRefused, match=reason):
        force_new_cluster(cluster.layout.directory, name)
    if held is not None:
        held.close()
    assert not list(raft.glob("*.snap"))


def begin_start_of(cluster: Cluster, name: str) -> None:
    """Record a start in the manager's directory, as a starting manager does."""
    own, node = cluster.layout.node(name), cluster.manifest.node(name)
    assert node is not None
    record_start(own.directory, own.raft_path(node), Seen(member=node.member_id), 1)


def test_a_manager_replaced_by_an_older_copy_counts_as_lost(cluster: Cluster, tmp_path: Path) -> None:
    """Counting such a manager as recoverable would wrongly block `--force-new-cluster`."""
    own = cluster.layout.node("n2").directory
    cluster.put("n2", 5, 4)
    begin_start_of(cluster, "n2")
    shutil.copytree(own, tmp_path / "copy")
    begin_start_of(cluster, "n2")
    assert survey_managers(cluster.layout.directory)[1].condition is DirectoryCondition.INTACT
    shutil.rmtree(own)
    shutil.copytree(tmp_path / "copy", own)
    older = survey_managers(cluster.layout.directory)[1]
    assert (older.condition, older.last_index) == (DirectoryCondition.OLDER, 5)
    assert "is older than when n2 last ran" in older.text
    cluster.lose("n3")
    lost = lost_managers(cluster.layout.directory, off=["n1", "n3"], refused=["n2"])
    assert [(one.name, one.condition) for one in lost] == [
        ("n2", DirectoryCondition.OLDER),
        ("n3", DirectoryCondition.LOST),
    ]
    force_new_cluster(cluster.layout.directory, "n2")  # allowed as a last resort
    begin_start_of(cluster, "n2")
    assert survey_managers(cluster.layout.directory)[1].condition is DirectoryCondition.INTACT
