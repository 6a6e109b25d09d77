"""A moved directory is still the cluster, and a copied one is recognised as a copy."""

import errno
import itertools
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import attrs
import pytest
from msgspec.structs import replace

from swarmtui.datadir.cluster_records import former_clusters, remember_cluster
from swarmtui.datadir.directory_id import directory_id
from swarmtui.datadir.directory_identity import CREATION_S_MAX, Origin, OriginFacts, judge_origin, read_origin_facts
from swarmtui.datadir.host_info import HostInfo, lock_inode, served_directory, write_info
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.datadir.markers import home
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.provision.create import create_cluster
from swarmtui.host.provision.node_directories import reconcile_manifest, write_manifest
from tests.host.helpers import small_file


class Directories:
    """Project directories by name, and the path that the last `up` noted."""

    def __init__(self, base: Path) -> None:
        self.base = base
        self.noted: Path | None = None

    def __getitem__(self, name: str) -> Path:
        return self.base / name / ".swarmtui"

    def up(self, name: str) -> None:
        if not self[name].exists():
            self[name].parent.mkdir()
            create_cluster(small_file(1, 0), self[name].parent)
        reconcile_manifest(Layout(self[name]), read_manifest(self[name]))
        self.noted = self[name]

    def copy(self, source: str, target: str) -> None:
        shutil.copytree(self[source].parent, self[target].parent)

    def move(self, source: str, target: str) -> None:
        self[target].parent.parent.mkdir(exist_ok=True)
        self[source].parent.rename(self[target].parent)

    def forget_home(self, name: str) -> None:
        """Remove the recorded path and identity, as in an old directory from before 0.7.0."""
        self.as_of_0_7_0(name)
        write_manifest(Layout(self[name]), attrs.evolve(read_manifest(self[name]), home="", created_at=1.0))

    def as_of_0_7_0(self, name: str) -> None:
        (self[name] / home.FILE_NAME).unlink()
        # A test copies the directory sooner after its creation than a user can.
        created_at = directory_id(self[name]).born_ns / 1e9 - CREATION_S_MAX + 0.0001
        write_manifest(Layout(self[name]), attrs.evolve(read_manifest(self[name]), created_at=created_at))
        self.without_link(name)

    def without_link(self, name: str) -> None:
        """As if the state directory were on another file system."""
        home.forget_home(read_manifest(self[name]).id)

    def facts(self, name: str) -> OriginFacts:
        return read_origin_facts(self[name], read_manifest(self[name]), self.noted)

    def origin(self, name: str) -> Origin:
        return judge_origin(self.facts(name))

    def original(self, name: str) -> str:
        rival = self.facts(name).rival
        assert (self.origin(name) is Origin.COPY) == (rival is not None)
        return "" if rival is None else rival.parent.name


@pytest.fixture
def places(tmp_path: Path) -> Directories:
    places = Directories(tmp_path)
    places.up("a")
    return places


@pytest.mark.parametrize("noted", [True, False], ids=["noted", "no writable home"])
def test_a_copy_is_traced_to_its_original(places: Directories, noted: bool) -> None:
    places.noted = places.noted if noted else None
    places.copy("a", "b")
    places.copy("b", "c")
    assert [places.original(name) for name in "abc"] == ["", "a", "a"]
    shutil.rmtree(places["a"].parent)
    assert places.original("b") == "", "moved, by hand"
    if noted:
        places.up("b")
        assert [places.original(name) for name in "bc"] == ["", "b"]


def test_a_moved_directory_is_not_a_copy(places: Directories) -> None:
    places.move("a", "b")
    assert places.original("b") == ""
    places.up("b")
    assert read_manifest(places["b"]).home == str(places["b"])
    places.copy("b", "a")  # a backup, back where the cluster was first
    assert [places.original(name) for name in "ab"] == ["b", ""]


def test_a_backup_put_back_in_place_is_the_cluster_itself(places: Directories) -> None:
    places.copy("a", "backup")
    shutil.rmtree(places["a"])
    shutil.copytree(places["backup"], places["a"])
    assert [places.original(name) for name in ("a", "backup")] == ["", "a"]


def test_running_an_older_release_in_a_copy_does_not_make_the_original_a_copy(places: Directories) -> None:
    places.copy("a", "b")
    places.noted = places["b"]
    assert [places.original(name) for name in "ab"] == ["", "a"]


def test_a_copy_without_a_recorded_path_is_detected_by_the_registry(places: Directories) -> None:
    places.forget_home("a")
    places.copy("a", "b")
    assert [places.original(name) for name in "ab"] == ["", "a"]
    places.noted = None
    assert places.original("b") == "", "nobody can tell"


@pytest.fixture
def host(places: Directories) -> Iterator[HostInfo]:
    """A process whose command line names directory `a`, as its host's would."""
    code = "import sys; print(flush=True); sys.stdin.read()"
    with subprocess.Popen(
        [sys.executable, "-c", code, str(places["a"])], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        process.stdout.readline()  # Popen returns before the kernel shows the command line
        name = ProcessName.of(process.pid)
        assert name is not None
        lock = places["a"] / "host.lock"
        lock.touch()
        yield HostInfo.for_process("127.0.0.1:1", name, lock.stat().st_ino)
        process.communicate()


def test_a_copy_made_while_the_cluster_ran_is_known_by_its_host(places: Directories, host: HostInfo) -> None:
    places.forget_home("a")
    places.noted = None
    write_info(Layout(places["a"]), host)
    places.copy("a", "b")
    assert [places.original(name) for name in "ab"] == ["", "a"]


def test_a_host_with_an_inaccessible_root_is_trusted_by_its_command_line(
    host: HostInfo, places: Directories, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens in another user namespace (`unshare -r`, a rootless container) or under a security module."""
    stat = os.stat

    def refuse(path: Any, **options: Any) -> os.stat_result:
        if str(path).startswith(f"/proc/{host.pid}/root"):
            raise PermissionError(errno.EACCES, "Permission denied", path)
        return stat(path, **options)

    monkeypatch.setattr(os, "stat", refuse)
    assert served_directory(host) == places["a"]


def test_a_changed_lock_inode_does_not_imply_a_copy(places: Directories) -> None:
    """The lock's inode also changes after a move to another disk, a restore or its deletion."""
    dead = ProcessName(2**22 - 7, 1.0, "boot")
    (places["a"] / "host.lock").touch()
    write_info(Layout(places["a"]), HostInfo.for_process("127.0.0.1:1", dead, lock_inode(places["a"]) + 1))
    assert places.original("a") == ""
    places.copy("a", "b")
    shutil.rmtree(places["a"].parent)
    assert places.original("b") == "", "moved to another disk"


def test_symlinks_and_task_directories_are_not_copies(places: Directories) -> None:
    (places.base / "link").symlink_to(places["a"].parent)
    assert places.original("link") == ""
    way = places["a"] / "nodes" / "n1" / "tasks" / "t1" / "cluster"
    way.mkdir(parents=True)
    (way / "cluster.json").symlink_to(places["a"] / "cluster.json")
    assert judge_origin(read_origin_facts(way, read_manifest(way), places.noted)) is Origin.ORIGINAL


@pytest.mark.parametrize("state", ["as it is", "without_link", "as_of_0_7_0"])
def test_a_copy_is_a_copy_after_the_original_is_renamed(places: Directories, state: str) -> None:
    if state != "as it is":
        getattr(places, state)("a")
    for name in ("b", "c"):
        places.copy("a", name)
    places.move("a", "renamed")
    places.move("c", "a")
    assert [places.original(name) for name in ("renamed", "a", "b")] == ["", "renamed", "a"]


def test_a_copy_is_a_copy_wherever_the_original_has_moved(places: Directories) -> None:
    places.copy("a", "elsewhere/a")
    places.move("a", "archive/old")
    assert [places.origin(name) for name in ("archive/old", "elsewhere/a")] == [Origin.ORIGINAL, Origin.COPY]


@pytest.mark.parametrize("then_named", ["a", "renamed"])
def test_a_copy_is_a_copy_after_git_clean_in_the_original(places: Directories, then_named: str) -> None:
    places.copy("a", "b")
    shutil.rmtree(places["a"])
    places.move("a", then_named)
    assert places.origin("b") is Origin.COPY


@pytest.mark.parametrize(("marker", "origin"), [(home.MOVED_NAME, Origin.ORIGINAL), (home.COPIED_NAME, Origin.COPY)])
def test_the_user_decides_if_nothing_shows_whether_the_original_exists(
    places: Directories, marker: str, origin: Origin
) -> None:
    record_volume_engine(places["a"], "unix:///engine.sock")
    places.without_link("a")
    places.copy("a", "b")
    places.move("a", "archive/a")
    assert places.origin("b") is Origin.UNCERTAIN
    (places["b"] / marker).touch()
    assert places.origin("b") is origin


def test_a_possible_copy_gets_the_volumes_only_if_compose_would_share_them() -> None:
    three_ways = ((None, Path("other")), (None, Origin.ORIGINAL, Origin.COPY), (None, False, True))
    for rival, declared, exists, *flags in itertools.product(*three_ways, *[(False, True)] * 3):
        is_recorded, has_name, has_volumes = flags
        origin = judge_origin(
            OriginFacts(
                rival=rival,
                declared=declared,
                original_exists=exists,
                is_recorded=is_recorded,
                has_recorded_name=has_name,
                has_engine_volumes=has_volumes,
            )
        )
        is_proven = rival is None and (is_recorded or declared is Origin.ORIGINAL)
        is_harmless = rival is None and not declared and not exists and (has_name or not has_volumes)
        assert (origin is Origin.ORIGINAL) == (is_proven or is_harmless)
        assert origin is not Origin.PROBABLY_MOVED or exists is False


def test_a_directory_that_long_existed_beside_the_deleted_original_may_be_a_copy(places: Directories) -> None:
    record_volume_engine(places["a"], "unix:///engine.sock")
    places.copy("a", "b")
    shutil.rmtree(places["a"].parent)
    assert places.origin("b") is Origin.PROBABLY_MOVED
    assert judge_origin(replace(places.facts("b"), coexisted_s=3600)) is Origin.UNCERTAIN


def test_a_directory_that_was_put_back_readable_is_private_again_at_its_start(places: Directories) -> None:
    places["a"].chmod(0o755)
    places.up("a")
    assert places["a"].stat().st_mode & 0o777 == 0o700


def test_a_cluster_in_the_trash_counts_as_deleted_unless_it_has_started_there(tmp_path: Path) -> None:
    directories = Directories(tmp_path)
    directories.up("shop")
    if not directory_id(tmp_path).is_unique:
        pytest.skip("the file system does not record when a directory was created")
    manifest = read_manifest(directories["shop"])
    remember_cluster(directories["shop"], manifest)
    assert former_clusters(tmp_path / "shop") == []
    (tmp_path / "trash").mkdir()
    directories["shop"].rename(directories["trash"])
    assert [record.manifest.id for record in former_clusters(tmp_path / "shop")] == [manifest.id]
    remember_cluster(directories["trash"], manifest)
    assert former_clusters(tmp_path / "shop") == []
