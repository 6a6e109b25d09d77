"""Keys stay out of the project, and no start, crash or loss of the state directory destroys a secret's key."""

import itertools
import os
import shutil
from pathlib import Path

import pytest

from swarmtui.datadir import private_files
from swarmtui.datadir.credentials import load_role_credentials
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.datadir.private_files import provide_private_files
from swarmtui.datadir.secrets_keys import find_keys
from swarmtui.datadir.user_state import user_key_path
from swarmtui.datadir.volume_lock import try_lock
from swarmtui.host.provision.create import create_cluster
from swarmtui.storage.secrets_key import Keyring, SecretsKey
from swarmtui.wire.certificates import load_credentials
from tests.host.helpers import small_file
from tests.system.promises import released

STORED = [value for value in vars(released).values() if isinstance(value, released.StoredCluster)]
RELEASES = STORED[: STORED.index(released.VERSION_0_20)]  # those with their keys in the project
FILE_CHANGES = ("replace", "link", "unlink", "mkdir", "rmdir")


class Crash(BaseException):
    pass


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path / "state"


def create(project: Path) -> Layout:
    project.mkdir()
    create_cluster(small_file(1, 1), project)
    return Layout(project / ".swarmtui")


def start(layout: Layout) -> Keyring:
    manifest = read_manifest(layout.directory)
    provide_private_files(layout, manifest)
    load_role_credentials(layout.directory, "admin")
    for node in map(layout.node, (node.name for node in manifest.nodes)):
        load_credentials(node.certificate, node.authority_certificate)
    return find_keys(layout)


def leaks(layout: Layout) -> list[Path]:
    """Return the links in `.swarmtui/`, and its files that hold a key."""
    needles = [b"PRIVATE KEY", *(key.encode()[:32] for key in find_keys(layout).keys)]
    paths = [path for path in layout.directory.rglob("*") if path.is_symlink() or path.is_file()]
    return [path for path in paths if path.is_symlink() or any(needle in path.read_bytes() for needle in needles)]


def statuses(root: Path) -> dict[Path, bytes]:
    return {path.relative_to(root): path.read_bytes() for path in root.glob("nodes/*/tasks/*/status.json")}


def test_a_new_cluster_has_no_key_in_its_project_and_a_start_changes_none(tmp_path: Path) -> None:
    layout = create(tmp_path / "a")
    before = (find_keys(layout), layout.certificate("admin").read_bytes())
    assert (start(layout), layout.certificate("admin").read_bytes()) == before
    assert leaks(layout) == []


def test_the_old_key_returns_with_the_users_key_and_the_new_one_stays(tmp_path: Path, state: Path) -> None:
    layout = create(tmp_path / "a")
    (first,) = start(layout).keys
    user_key = user_key_path().read_bytes()
    shutil.rmtree(state)
    (second,) = start(layout).keys
    assert second != first
    user_key_path().write_bytes(user_key)
    assert start(layout).keys == (first, second)


def test_a_copy_has_the_key_for_secrets_and_its_own_certificates(tmp_path: Path) -> None:
    original = create(tmp_path / "a")
    copy = Layout(shutil.copytree(original.directory, tmp_path / "b/.swarmtui"))
    assert start(copy) == start(original)
    assert copy.authority_key.read_bytes() != original.authority_key.read_bytes()


def test_keys_stay_in_the_project_only_while_the_state_directory_is_not_writable(tmp_path: Path, state: Path) -> None:
    layout = create(tmp_path / "a")
    (first,) = start(layout).keys
    away = state.rename(tmp_path / "away")
    state.touch()  # refuses even root, unlike permissions
    (second,) = start(layout).keys
    assert layout.private == layout.directory
    state.unlink()
    away.rename(state)
    assert start(layout).keys == (first, second)
    assert leaks(layout) == []


def test_the_secrets_of_an_old_layout_are_neither_left_in_the_project_nor_moved(tmp_path: Path) -> None:
    layout = create(tmp_path / "a")
    task = layout.nodes / "n1/tasks/old"
    secrets = [task / "secrets/token", task / "task.pem", task / "private/cluster/key"]
    for path in (*secrets, layout.directory / "piped-env.json"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"an old secret")
    (task / "status.json").write_bytes(b"its last status")
    start(layout)
    files = [path for root in (layout.directory, layout.private) for path in root.rglob("*") if path.is_file()]
    assert [path for path in files if b"an old secret" in path.read_bytes()] == []
    assert statuses(layout.private) == {Path("nodes/n1/tasks/old/status.json"): b"its last status"}


def test_a_damaged_user_key_is_reported_and_not_replaced(tmp_path: Path) -> None:
    layout = create(tmp_path / "a")
    user_key_path().write_bytes(b"damaged")
    with pytest.raises(OSError, match="this key is damaged; restore it"):
        start(layout)
    assert user_key_path().read_bytes() == b"damaged"


def test_a_fingerprint_names_its_key_unless_an_earlier_release_made_that() -> None:
    old, new = SecretsKey(bytes(32)), SecretsKey()
    assert ":" not in old.fingerprint("a", b"value")
    for key, other in itertools.permutations((old, new)):
        assert Keyring((other, key)).key_of(key.fingerprint("a", b"value")) == key
        assert Keyring((other,)).key_of(key.fingerprint("a", b"value")) is None
    assert Keyring((old,)).key_of("") is None


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.archive)
def test_the_keys_of_each_release_move_out(tmp_path: Path, release: released.StoredCluster) -> None:
    layout = Layout(release.unpack(tmp_path))
    old_keys = find_keys(layout).keys
    old_authority = layout.authority_key.read_bytes()
    old_statuses = statuses(layout.directory)
    assert layout.private == layout.directory
    assert start(layout).keys[: len(old_keys)] == old_keys
    assert layout.authority_key.read_bytes() != old_authority
    assert statuses(layout.private) == old_statuses
    assert leaks(layout) == []


@pytest.mark.slow
def test_the_move_survives_a_crash_at_each_change_of_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    original = released.VERSION_0_19.unpack(tmp_path / "original").parent
    for task in list(original.glob(".swarmtui/nodes/*/tasks/*"))[1:]:
        shutil.rmtree(task)  # the others would repeat its steps
    old_keys = find_keys(Layout(original / ".swarmtui"))
    old_statuses = statuses(original / ".swarmtui")
    assert old_keys.keys
    for count in itertools.count():
        project = shutil.copytree(original, tmp_path / str(count), symlinks=True)
        (project / ".swarmtui/output-path").unlink()
        layout = Layout(project / ".swarmtui")
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / f"state-{count}"))
        has_crashed = start_with_crash(layout, after=count)
        assert find_keys(layout) == old_keys
        assert start(layout) == old_keys
        assert statuses(layout.private) == old_statuses
        assert leaks(layout) == []
        shutil.rmtree(project)
        if not has_crashed:
            break
    assert count > 30


def start_with_crash(layout: Layout, after: int) -> bool:
    """Start, but crash instead of making more than `after` changes. Return whether that happened."""
    changes = itertools.count()

    def crashing(function):
        def call(*args, **kwargs):
            if next(changes) >= after:
                raise Crash
            return function(*args, **kwargs)

        return call

    with pytest.MonkeyPatch.context() as patch:
        for name in FILE_CHANGES:
            patch.setattr(os, name, crashing(getattr(os, name)))
        try:
            provide_private_files(layout, read_manifest(layout.directory))
        except Crash:
            return True
    return False


def test_a_start_neither_waits_for_a_run_nor_looks_like_a_deletion(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    layout = create(tmp_path / "a")
    were_free = []

    def try_as_a_run(*_: object) -> None:
        with try_lock(layout.directory, alone=False) as is_free:
            were_free.append(is_free)

    monkeypatch.setattr(private_files, "renew_certificates", try_as_a_run)
    start(layout)
    assert were_free == [True]
    with try_lock(layout.directory, alone=False):
        start(layout)
