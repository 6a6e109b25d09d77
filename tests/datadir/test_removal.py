"""Deleting a cluster's directory on a full disk."""

import errno
import os
from pathlib import Path

import pytest

from swarmtui.datadir import cluster_records
from swarmtui.datadir.cluster_records import ClusterRecord, is_remainder
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import has_manifest
from swarmtui.datadir.markers.kept_volumes import keep_volume, kept_volumes
from swarmtui.datadir.removal import remove_cluster_directory
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file

RECORD = ClusterRecord(manifest=Manifest(id="c", name="dev", profile="fast", created_at=0.0, nodes=()), project=None)


def make_cluster(directory: Path, monkeypatch: pytest.MonkeyPatch, large_file: str) -> None:
    """Create a cluster whose disk is full as long as `large_file` exists."""

    def replace_unless_full(path: Path, data: bytes) -> None:
        if (directory / large_file).exists():
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        replace_file(path, data)

    monkeypatch.setattr(cluster_records, "replace_file", replace_unless_full)
    for path in (Layout(directory).manifest, directory / "volumes/keep/file", directory / large_file):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    keep_volume(directory, "keep")


@pytest.mark.parametrize("large_file", ["volumes/data/file", "nodes/n1/log"])
@pytest.mark.parametrize("kept", [["keep"], []])
def test_the_data_is_deleted_before_anything_is_written(tmp_path: Path, monkeypatch, large_file, kept) -> None:
    make_cluster(tmp_path, monkeypatch, large_file)
    remove_cluster_directory(tmp_path, RECORD, kept)
    assert is_remainder(tmp_path)
    assert [path.parent.name for path in tmp_path.glob("volumes/*/file")] == kept


def test_the_deletion_can_be_repeated_if_the_disk_stays_full(tmp_path: Path, monkeypatch) -> None:
    make_cluster(tmp_path, monkeypatch, "volumes/keep/file")
    with pytest.raises(OSError, match="No space left"):
        remove_cluster_directory(tmp_path, RECORD, ["keep"])
    assert has_manifest(tmp_path)
    assert kept_volumes(tmp_path) == {"keep"}
