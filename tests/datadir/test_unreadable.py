"""A directory that cannot be read is never taken for a deleted one."""

import shutil
import time
from pathlib import Path

import pytest

from swarmtui.agent.task.directory import TaskDirectory, load_statuses
from swarmtui.datadir.cluster_records import abandoned_clusters, is_remainder, prune_records, remember_cluster
from swarmtui.datadir.directory_identity import Origin, judge_origin, read_origin_facts
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import has_manifest, read_manifest
from swarmtui.datadir.markers.home import forget_home
from swarmtui.datadir.output_directory import ORPHAN_AGE_MAX_S, claim_output, prune_orphans, prune_task_output
from swarmtui.datadir.output_link import find_output
from swarmtui.host.provision.create import create_cluster, repair_node
from swarmtui.storage.directory import open_node_directory
from swarmtui.storage.salvage import read_damaged_log
from swarmtui.util import file_status
from tests.host.helpers import small_file
from tests.support.permissions import unreadable


@pytest.fixture
def original(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The `.swarmtui/` of theirs/shop. It has no second link, as if the state directory were on another disk."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    directory = tmp_path / "theirs/shop/.swarmtui"
    directory.parent.mkdir(parents=True)
    manifest = create_cluster(small_file(1, 1), directory.parent)
    claim_output(directory)
    remember_cluster(directory, manifest)
    forget_home(manifest.id)
    return directory


def copy_project(original: Path) -> Path:
    return shutil.copytree(original.parent, original.parents[2] / "mine/shop") / ".swarmtui"


def much_later() -> float:
    return time.time() + 2 * ORPHAN_AGE_MAX_S


@pytest.mark.parametrize(
    "closed", ["theirs", "theirs/shop", "theirs/shop/.swarmtui", "theirs/shop/.swarmtui/cluster.json"]
)
def test_a_copy_stays_a_copy(original: Path, tmp_path: Path, closed: str) -> None:
    copy = copy_project(original)
    with unreadable(tmp_path / closed):
        assert judge_origin(read_origin_facts(copy, read_manifest(copy), None)) is Origin.COPY
    shutil.rmtree(tmp_path / "theirs")
    assert judge_origin(read_origin_facts(copy, read_manifest(copy), None)) is Origin.ORIGINAL


def test_a_copy_does_not_take_the_originals_output_and_keys(original: Path, tmp_path: Path) -> None:
    output = find_output(original)
    copy = copy_project(original)
    with unreadable(tmp_path / "theirs"):
        assert find_output(copy) is None
    shutil.rmtree(tmp_path / "theirs")
    assert find_output(copy) == output


def test_its_output_is_not_pruned(original: Path, tmp_path: Path) -> None:
    output = find_output(original)
    with unreadable(tmp_path / "theirs"):
        prune_orphans(much_later())
    assert output.exists()
    shutil.rmtree(tmp_path / "theirs")
    prune_orphans(much_later())
    assert not output.exists()


def test_its_record_is_neither_abandoned_nor_pruned(original: Path, tmp_path: Path) -> None:
    with unreadable(tmp_path / "theirs"):
        assert abandoned_clusters() == []
        prune_records(much_later())
    shutil.rmtree(tmp_path / "theirs")
    assert [record.directory for record in abandoned_clusters()] == [original]
    prune_records(much_later())
    assert abandoned_clusters() == []


def test_the_output_of_unreadable_tasks_is_kept_and_they_are_not_forgotten(original: Path) -> None:
    tasks = Layout(original).node("n1").tasks
    tasks.mkdir(parents=True, exist_ok=True)
    output = TaskDirectory(tasks, "t1").make_with_output()
    with unreadable(tasks.parent):
        prune_task_output(original)
        with pytest.raises(PermissionError):
            load_statuses(tasks)
    assert output.exists()


def test_an_unreadable_cluster_is_neither_missing_nor_a_remainder(original: Path) -> None:
    with unreadable(original):
        assert not is_remainder(original)
        with pytest.raises(PermissionError):
            has_manifest(original)


@pytest.mark.parametrize("name", ["n1", "n2"])
def test_an_unreadable_node_is_not_lost(original: Path, name: str) -> None:
    """A lost worker's directory would be made again, and the advice for a lost manager is to remove it."""
    manifest = read_manifest(original)
    node = manifest.node(name)
    node_layout = Layout(original).node(name)
    with unreadable(node_layout.directory):
        with pytest.raises(PermissionError):
            repair_node(Layout(original), node, manifest)
        with pytest.raises(PermissionError):
            open_node_directory(node_layout.directory)
        with pytest.raises(PermissionError):
            read_damaged_log(node_layout.raft_path(node), node.member_id)
    assert repair_node(Layout(original), node, manifest) is None


@pytest.mark.parametrize(
    ("name", "answers"),
    [
        ("file", (True, False, True)),
        (".", (True, True, False)),
        ("missing", (False, False, False)),
        ("file/below", (False, False, False)),
        ("loop", (False, False, False)),
    ],
)
def test_a_files_status(tmp_path: Path, name: str, answers: tuple[bool, bool, bool]) -> None:
    questions = (file_status.exists, file_status.is_directory, file_status.is_file)
    path = tmp_path / "top" / name
    (tmp_path / "top").mkdir()
    (tmp_path / "top/file").touch()
    (tmp_path / "top/loop").symlink_to("loop")
    assert tuple(question(path) for question in questions) == answers
    assert not file_status.is_unreadable(path)
    with unreadable(tmp_path):
        assert file_status.is_unreadable(path)
        for question in questions:
            with pytest.raises(PermissionError):
                question(path)
