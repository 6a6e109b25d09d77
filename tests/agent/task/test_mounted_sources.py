"""The record of a mounted file changes with its content."""

import os

import pytest

from swarmtui.agent.task.mounted_sources import DIGEST_BYTES_MAX, read_mounted, read_sources, write_mounted

LARGE = "x" * (DIGEST_BYTES_MAX + 1)


@pytest.mark.parametrize(
    ("old", "new", "has_changed"),
    [("one", "one", False), ("one", "two", True), ("", "", False), ("one", "", True), (LARGE, LARGE, True)],
    ids=["saved again", "edited", "still empty", "emptied", "too large to compare"],
)
def test_a_write_counts_unless_the_content_is_known_to_be_the_same(tmp_path, old, new, has_changed):
    file = tmp_path / "settings"
    file.write_text(old)
    os.utime(file, (0, 0))
    before = read_sources([str(file)], "task")
    file.write_text(new)
    assert (read_sources([str(file)], "task") != before) == has_changed


def test_a_file_in_a_mounted_directory_does_not_count(tmp_path):
    before = read_sources([str(tmp_path)], "task")
    (tmp_path / "new").write_text("code")
    assert read_sources([str(tmp_path)], "task") == before


def test_a_start_without_mounts_is_recorded_too(tmp_path):
    write_mounted(tmp_path, read_sources([], "task"))
    assert read_mounted(tmp_path).by_path == {}
