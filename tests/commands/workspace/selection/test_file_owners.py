"""Project files of other users are not trusted, because their commands would run as the user who runs `up`."""

import os
from pathlib import Path

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.workspace.selection.files import find_project_files, walk_upward, with_override
from swarmtui.commands.workspace.selection.variables import EnvFiles

STRANGER = 54_321


def nearest_file(start: Path) -> Path:
    return find_project_files(list(walk_upward(start)), EnvFiles((), start, {})).trusted_paths(start)[0]


@pytest.fixture
def owners(monkeypatch: pytest.MonkeyPatch) -> dict[Path, int]:
    """Fake the owners of the files in the returned dict, since only root may call chown."""
    found: dict[Path, int] = {}
    stat = Path.stat

    def asked(path: Path, **how: bool) -> os.stat_result:
        answer = stat(path, **how)
        return os.stat_result((*answer[:4], found.get(path, answer.st_uid), *answer[5:]))

    monkeypatch.setattr(Path, "stat", asked)
    return found


@pytest.fixture
def deep(tmp_path: Path) -> Path:
    (tmp_path / "cluster.toml").touch()
    deep = tmp_path / "project" / "src"
    deep.mkdir(parents=True)
    return deep


def test_another_users_file_in_a_parent_directory_is_refused(
    tmp_path: Path, deep: Path, owners: dict[Path, int]
) -> None:
    """Otherwise a planted /tmp/cluster.toml would be run by every `up` below /tmp."""
    path = tmp_path / "cluster.toml"
    assert nearest_file(deep) == path
    owners[path] = STRANGER
    with pytest.raises(CommandFailed) as refused:
        nearest_file(deep)
    assert str(refused.value) == (
        f"{path} belongs to user {STRANGER}, and its commands would run as you; to use it anyway: swarmtui up -f {path}"
    )
    (deep.parent / "cluster.toml").touch()
    assert nearest_file(deep) == deep.parent / "cluster.toml"


def test_another_users_file_is_trusted_in_the_current_directory_unless_world_writable(
    tmp_path: Path, deep: Path, owners: dict[Path, int]
) -> None:
    """A container may mount another user's project, but a world-writable directory is never trusted."""
    owners[tmp_path / "cluster.toml"] = STRANGER
    assert nearest_file(tmp_path) == tmp_path / "cluster.toml"
    tmp_path.chmod(0o1777)
    with pytest.raises(CommandFailed, match="to use it anyway"):
        nearest_file(tmp_path)


def test_an_override_file_with_a_different_owner_is_refused(tmp_path: Path, owners: dict[Path, int]) -> None:
    """In a world-writable directory, anyone could put an override beside the project's file."""
    path, override = tmp_path / "compose.yaml", tmp_path / "compose.override.yaml"
    for one in (path, override):
        one.touch()
    assert with_override(path) == (path, override)
    owners[override] = STRANGER
    with pytest.raises(CommandFailed, match="belongs to user 54321, and its commands would run as you"):
        with_override(path)
    owners[path] = STRANGER  # the main file's owner is already trusted
    assert with_override(path) == (path, override)


def test_roots_files_are_trusted(tmp_path: Path, deep: Path, owners: dict[Path, int], monkeypatch) -> None:
    monkeypatch.setattr(os, "getuid", lambda: 1000)
    owners[tmp_path / "cluster.toml"] = 0
    assert nearest_file(deep) == tmp_path / "cluster.toml"
