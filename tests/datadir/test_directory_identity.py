"""A moved directory is still the cluster, and a copied one is recognised as a copy."""

from __future__ import annotations

import errno
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import attrs
import pytest

from swarmtui.datadir.directory_identity import find_copy_source
from swarmtui.datadir.host_info import HostInfo, lock_inode, served_directory, write_info
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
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
        self[source].parent.rename(self[target].parent)

    def forget_home(self, name: str) -> None:
        """Remove the recorded path, as in a directory from an older release."""
        write_manifest(Layout(self[name]), attrs.evolve(read_manifest(self[name]), home=""))

    def original(self, name: str) -> str:
        found = find_copy_source(self[name], read_manifest(self[name]), self.noted)
        return "" if found is None else found.parent.name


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


def test_a_copy_without_a_recorded_path_is_detected_by_the_note(places: Directories) -> None:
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
    assert find_copy_source(way, read_manifest(way), places.noted) is None


def test_an_unreadable_original_makes_the_directory_a_copy(
    places: Directories, monkeypatch: pytest.MonkeyPatch
) -> None:
    places.copy("a", "b")
    places.noted = None
    is_dir = Path.is_dir

    def denied(path: Path) -> bool:
        if places["a"] in path.parents:
            raise PermissionError(path)
        return is_dir(path)

    monkeypatch.setattr(Path, "is_dir", denied)
    assert places.original("b") == "a"
