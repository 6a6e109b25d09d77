"""Which files of an image show that a volume hides something."""

import io
import tarfile

import pytest

from swarmtui.commands.local.images.kept_volumes import has_newer_files

VOLUME_CREATED_AT = 100


def archive(*entries: tuple[str, int, int]) -> bytes:
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, mtime, size in entries:
            member = tarfile.TarInfo(name)
            member.mtime = mtime
            member.size = size
            member.type = tarfile.DIRTYPE if name.endswith("/") else tarfile.REGTYPE
            tar.addfile(member, io.BytesIO(bytes(size)))
    return data.getvalue()


@pytest.mark.parametrize(
    ("entries", "hides"),
    [
        ([("modules/", 101, 0), ("modules/a.js", 1, 9)], True),
        ([("venv/", 1, 0), ("venv/activate", 1, 9), ("venv/site-packages/", 101, 0)], True),
        ([("modules/", 100, 0), ("modules/a.js", 100, 9)], False),
        ([("data/", 101, 0)], False),
        ([("uploads/", 101, 0), ("uploads/.gitkeep", 101, 0)], False),
    ],
)
def test_the_image_must_have_content_that_is_newer_than_the_volume(entries, hides):
    assert has_newer_files(archive(*entries), VOLUME_CREATED_AT) is hides


def test_the_start_of_an_archive_is_enough():
    assert has_newer_files(archive(("modules/", 101, 0), ("modules/a.js", 1, 100_000))[:5000], VOLUME_CREATED_AT)
