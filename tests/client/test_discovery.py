"""Which cluster is selected, and that another user cannot influence the choice."""

import json
import os
import shutil
from pathlib import Path

import pytest

from swarmtui.client import NoCluster, connect
from swarmtui.client.discovery import (
    CopiedCluster,
    find_cluster,
    holds_cluster,
    list_clusters,
    read_manifest,
    register_cluster,
    state_directory,
)
from swarmtui.objects.encoding.codec import encode_json
from swarmtui.objects.manifest import MANIFEST_FORMAT, Manifest
from tests.client.fake_swarm import register_as_host
from tests.support.permissions import unreadable


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.delenv("SWARMTUI_CLUSTER", raising=False)
    return state_directory()


def make_cluster(base: Path, name: str, *, running: bool = False) -> Path:
    """Create a `.swarmtui/` with a manifest and, if `running`, a host."""
    directory = base / ".swarmtui"
    directory.mkdir(parents=True, mode=0o700)
    manifest = Manifest(id=f"id-{name}-{base.name}", name=name, profile="fast", created_at=1.0, nodes=())
    (directory / "cluster.json").write_text(encode_json(manifest))
    if running:
        register_as_host(directory, "127.0.0.1:1")
    return directory


def test_a_directory_selects_its_cluster_with_or_without_dot_swarmtui(tmp_path):
    directory = make_cluster(tmp_path / "dev", "dev")
    for selector in (directory, directory.parent, str(directory), "dev", "./dev", Path("dev")):
        assert find_cluster(selector, tmp_path) == directory


def test_the_nearest_cluster_upward_is_found(tmp_path):
    outer, inner = make_cluster(tmp_path, "outer"), make_cluster(tmp_path / "a", "inner")
    deep = tmp_path / "a" / "b" / "c"
    deep.mkdir(parents=True)
    assert find_cluster(None, deep) == inner
    assert find_cluster(None, tmp_path) == outer


def test_a_nearer_cluster_file_hides_the_outer_cluster(tmp_path):
    """Otherwise `down` in a new work tree inside a project would stop the project's cluster."""
    outer = make_cluster(tmp_path, "outer")
    (tmp_path / "cluster.toml").touch()
    tree = tmp_path / "trees" / "new"
    (tree / "src").mkdir(parents=True)
    assert find_cluster(None, tree / "src") == outer
    (tree / "cluster.toml").touch()
    with pytest.raises(NoCluster) as refused:
        find_cluster(None, tree / "src")
    assert str(refused.value) == (
        f"{tree}/cluster.toml has no cluster yet: start one with swarmtui up, "
        f"or select the one in {tmp_path} with --cluster {tmp_path}"
    )
    assert find_cluster(None, tmp_path) == find_cluster(tmp_path, tree) == outer


def test_the_argument_overrides_the_variable_which_overrides_the_nearest_cluster(tmp_path, monkeypatch):
    near, given, from_variable = (
        make_cluster(tmp_path, "near"),
        make_cluster(tmp_path / "said", "said"),
        make_cluster(tmp_path / "meant", "meant"),
    )
    monkeypatch.setenv("SWARMTUI_CLUSTER", str(from_variable))
    assert find_cluster(None, tmp_path) == from_variable
    assert find_cluster(given, tmp_path) == given
    monkeypatch.setenv("SWARMTUI_CLUSTER", "")
    assert find_cluster(None, tmp_path) == near


@pytest.mark.parametrize("selector", [None, "dev"])
def test_an_unreadable_own_directory_is_reported(tmp_path, selector):
    closed = make_cluster(tmp_path / "dev", "dev")
    with unreadable(closed), pytest.raises(NoCluster) as refused:
        find_cluster(selector, tmp_path if selector else tmp_path / "dev")
    assert str(refused.value) == f"cannot read {closed}: Permission denied; swarmtui created it with chmod 700"


def test_another_users_unreadable_directory_is_skipped(tmp_path, monkeypatch):
    closed = make_cluster(tmp_path / "dev", "dev")
    monkeypatch.setattr(os, "getuid", lambda: os.geteuid() + 1)
    with unreadable(closed):
        assert not holds_cluster(closed)


@pytest.mark.parametrize("mode", [0o770, 0o707, 0o777])
def test_a_directory_writable_by_others_is_skipped(tmp_path, mode):
    outer = make_cluster(tmp_path, "outer")
    make_cluster(tmp_path / "shared", "planted").chmod(mode)
    assert find_cluster(None, tmp_path / "shared") == outer


def test_another_users_directory_is_skipped(tmp_path, monkeypatch):
    make_cluster(tmp_path, "foreign")
    monkeypatch.setattr(os, "getuid", lambda: 12345)
    with pytest.raises(NoCluster):
        find_cluster(None, tmp_path)


def test_the_default_cluster_is_selected_last_and_only_while_it_runs(tmp_path, state):
    here = tmp_path / "here"
    here.mkdir()
    directory = make_cluster(state / "demo", "demo")
    with pytest.raises(NoCluster, match="swarmtui up"):
        find_cluster(None, here)
    register_as_host(directory, "127.0.0.1:1")
    assert find_cluster(None, here) == directory
    near = make_cluster(here, "near")
    assert find_cluster(None, here) == near


def test_clusters_are_found_by_name_from_anywhere(tmp_path):
    directory = make_cluster(tmp_path / "one", "dev", running=True)
    register_cluster(directory)
    assert find_cluster("dev", Path("/")) == directory
    assert [(found.name, found.running, found.directory) for found in list_clusters()] == [("dev", True, directory)]


def test_a_shared_name_selects_the_running_cluster_or_is_ambiguous(tmp_path):
    first, second = make_cluster(tmp_path / "one", "dev"), make_cluster(tmp_path / "two", "dev")
    for directory in (first, second):
        register_cluster(directory)
    with pytest.raises(NoCluster, match=r"2 clusters are called dev.*one.*two"):
        find_cluster("dev", Path("/"))
    register_as_host(second, "127.0.0.1:1")
    assert find_cluster("dev", Path("/")) == second


def test_the_no_cluster_error_lists_the_running_clusters(tmp_path):
    here = tmp_path / "here"
    here.mkdir()

    def error_message() -> str:
        with pytest.raises(NoCluster) as missing:
            find_cluster(None, here)
        return str(missing.value)

    assert error_message() == "no cluster here, and none is running; start one with swarmtui up"
    shop = make_cluster(tmp_path / "a", "shop", running=True)
    register_cluster(shop)
    assert error_message() == f"no cluster here; shop is running in {tmp_path / 'a'}: select it with --cluster shop"
    register_cluster(make_cluster(tmp_path / "b", "dev", running=True))
    assert error_message() == "no cluster here; dev, shop are running: select one with --cluster"
    register_cluster(make_cluster(tmp_path / "c", "dev", running=True))
    assert (
        error_message()
        == f"no cluster here; {tmp_path / 'b'}, {tmp_path / 'c'}, shop are running: select one with --cluster"
    )


def test_registrations_of_deleted_clusters_are_removed(tmp_path, state):
    directory = make_cluster(tmp_path / "one", "dev")
    register_cluster(directory)
    (state / "clusters" / "broken.json").write_text("{")
    (directory / "cluster.json").unlink()
    assert list_clusters() == []
    assert list((state / "clusters").iterdir()) == []


def test_a_copied_cluster_is_refused_however_it_is_selected(tmp_path):
    original = make_cluster(tmp_path / "one", "dev")
    (original / "nodes").mkdir()
    register_cluster(original)
    shutil.copytree(original.parent, tmp_path / "two")
    deep = tmp_path / "two" / "src"
    deep.mkdir()
    for selector, start in ((None, deep), (tmp_path / "two", tmp_path), (tmp_path / "two" / ".swarmtui", tmp_path)):
        with pytest.raises(CopiedCluster, match="make it a separate cluster with swarmtui up") as refused:
            find_cluster(selector, start)
        assert (refused.value.directory, refused.value.original) == (tmp_path / "two" / ".swarmtui", original)
    assert find_cluster(None, tmp_path / "one") == find_cluster("dev", deep) == original


def test_a_missing_cluster_or_bad_manifest_raises_no_cluster(tmp_path):
    with pytest.raises(NoCluster, match=r"'nope'.*swarmtui ls"):
        find_cluster("nope", tmp_path)
    with pytest.raises(NoCluster, match="create a cluster with swarmtui up") as caught:
        read_manifest(tmp_path)
    assert caught.value.exit_code == 4
    (tmp_path / "cluster.json").write_text('{"id": 7}')
    with pytest.raises(NoCluster, match="cannot be read"):
        read_manifest(tmp_path)


def test_a_cluster_of_a_newer_version_is_refused_but_stays_registered(tmp_path, state):
    directory = make_cluster(tmp_path, "dev")
    register_cluster(directory)
    manifest = json.loads((directory / "cluster.json").read_text())
    (directory / "cluster.json").write_text(json.dumps(manifest | {"format": MANIFEST_FORMAT + 1}))
    with pytest.raises(NoCluster, match=f"has format {MANIFEST_FORMAT + 1}, this version reads {MANIFEST_FORMAT}"):
        read_manifest(directory)
    assert list_clusters() == []
    assert [note.stem for note in (state / "clusters").iterdir()] == [manifest["id"]]


async def test_a_missing_certificate_raises_no_cluster(tmp_path):
    directory = make_cluster(tmp_path, "dev")
    (directory / "ca").mkdir()
    (directory / "ca" / "ca.pem").touch()
    with pytest.raises(NoCluster, match="cannot read the observer certificate"):
        async with connect(directory, role="observer"):
            pytest.fail("connected")
