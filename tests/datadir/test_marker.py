"""A marker that another command is writing at this moment is neither listed nor disturbed."""

from pathlib import Path

import pytest

from swarmtui.datadir.markers.adopted_volumes import adopted_volumes, record_adopted_volume
from swarmtui.datadir.markers.kept_volumes import keep_volume, kept_volumes
from swarmtui.storage.files import REAL

KINDS = [
    (lambda directory, key: record_adopted_volume(directory, key, key), adopted_volumes),
    (keep_volume, kept_volumes),
]


@pytest.mark.parametrize(("write", "read"), KINDS)
def test_a_key_is_listed_only_once_it_is_written(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, write, read) -> None:
    listed_meanwhile = []

    def rename(_files, source: Path, target: Path) -> None:
        listed_meanwhile.append(list(read(tmp_path)))
        source.rename(target)

    monkeypatch.setattr(type(REAL), "rename", rename)
    write(tmp_path, "data.1.tmp")
    assert (listed_meanwhile, list(read(tmp_path))) == ([[]], ["data.1.tmp"])
