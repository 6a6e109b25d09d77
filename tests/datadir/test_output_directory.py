"""Task output is kept outside the project, and belongs to exactly one `.swarmtui/`."""

import os
import shutil
import time
from contextlib import suppress
from pathlib import Path

import pytest

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.datadir import output_directory
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.output_directory import (
    claim_output,
    journal_directory,
    prune_orphans,
    prune_task_output,
    remove_output,
)
from swarmtui.datadir.output_link import find_output


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path / "state"


def start(project: Path) -> Path:
    directory = project / ".swarmtui"
    Layout(directory).node("n1").directory.mkdir(parents=True, exist_ok=True)
    with suppress(OSError):
        claim_output(directory)
    Layout(directory).node("n1").tasks.mkdir(parents=True, exist_ok=True)
    prune_task_output(directory)
    return directory


def task(directory: Path) -> TaskDirectory:
    return TaskDirectory(Layout(directory).node("n1").tasks, "t1")


def write(directory: Path, text: str = "hello") -> Path:
    file = task(directory).make_with_output() / "output.jsonl"
    file.write_text(text)
    return file


def read(directory: Path) -> str | None:
    file = task(directory).output / "output.jsonl"
    return file.read_text() if file.exists() else None


def test_output_is_private_and_outside_the_project(tmp_path: Path, state: Path) -> None:
    directory = start(tmp_path / "a")
    file = write(directory)
    assert read(directory) == "hello"
    assert {path.stat().st_mode & 0o777 for path in file.parents if state in path.parents} == {0o700}
    assert not any(path.is_symlink() for path in directory.rglob("*"))  # some watchers follow links


def test_output_follows_a_moved_project_even_if_another_takes_its_place(tmp_path: Path) -> None:
    write(start(tmp_path / "a"))
    (tmp_path / "a").rename(tmp_path / "b")
    assert read(start(tmp_path / "a")) is None
    prune_orphans(time.time())
    assert read(tmp_path / "b/.swarmtui") == "hello"
    assert read(start(tmp_path / "b")) == "hello"


def test_a_copy_neither_reads_nor_deletes_the_output_of_the_original(tmp_path: Path) -> None:
    original = start(tmp_path / "a")
    write(original)
    copy = shutil.copytree(original, tmp_path / "b/.swarmtui")
    assert read(copy) is None
    remove_output(copy)
    write(start(copy.parent), "other")
    assert (read(original), read(copy)) == ("hello", "other")


def test_output_is_found_and_deleted_under_another_state_directory(
    tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(start(tmp_path / "a"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "other"))
    directory = start(tmp_path / "a")
    assert read(directory) == "hello"
    remove_output(directory)
    assert list((state / "swarmtui/output").iterdir()) == []


def test_output_stays_in_the_project_if_the_state_directory_cannot_be_created(tmp_path: Path, state: Path) -> None:
    state.touch()
    directory = start(tmp_path / "a")
    assert write(directory).is_relative_to(directory)
    assert read(directory) == "hello"


def test_output_stays_in_the_project_if_the_output_directory_fails_later(tmp_path: Path) -> None:
    directory = start(tmp_path / "a")
    (find_output(directory) / "n1").touch()
    assert task(directory).make_with_output() == task(directory).output == task(directory).path


def test_output_that_an_earlier_release_left_in_the_project_is_read(tmp_path: Path) -> None:
    directory = start(tmp_path / "a")
    task(directory).make()
    (task(directory).path / "output.jsonl").write_text("old")
    assert read(directory) == "old"


@pytest.mark.parametrize(("node", "inside"), [("", ""), ("n1", "nodes/n1")])
def test_a_journal_of_an_earlier_release_moves_out_and_survives_a_restart(
    tmp_path: Path, node: str, inside: str
) -> None:
    directory = start(tmp_path / "a")
    (directory / inside / "journal.jsonl").write_text("old")
    assert not journal_directory(directory, node).is_relative_to(directory)
    assert (journal_directory(start(tmp_path / "a"), node) / "journal.jsonl").read_text() == "old"


def test_output_is_deleted_with_its_task_or_its_node(tmp_path: Path) -> None:
    directory = start(tmp_path / "a")
    file = write(directory)
    task(directory).remove()
    assert not file.parent.exists()
    write(directory)
    remove_output(directory, "n1")
    assert not file.parent.exists()
    write(directory)
    shutil.rmtree(Layout(directory).node("n1").tasks)
    prune_task_output(directory)
    assert not file.parent.exists()


def test_a_path_that_names_no_output_directory_is_not_deleted(tmp_path: Path) -> None:
    directory = start(tmp_path / "a")
    Layout(directory).output_path.write_text(str(tmp_path))
    remove_output(directory)
    assert directory.exists()


@pytest.mark.parametrize(
    ("limit", "value"), [("ORPHANS_MAX", 2), ("ORPHAN_BYTES_MAX", 290_000), ("ORPHAN_AGE_MAX_S", 250)]
)
def test_only_the_newest_output_of_deleted_projects_is_kept(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str, value: int
) -> None:
    monkeypatch.setattr(output_directory, limit, value)
    now = time.time() + 1000
    files = [write(start(tmp_path / str(number)), "x" * 100_000) for number in range(5)]
    for number, file in enumerate(files):
        os.utime(file, (now, now - 100 * (number + 1)))
    for number in range(4):
        shutil.rmtree(tmp_path / str(number))
    prune_orphans(now)
    assert [file.exists() for file in files] == [True, True, False, False, True]
