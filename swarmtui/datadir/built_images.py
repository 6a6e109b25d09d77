"""Remembers which project directory built an image, because checkouts of one project give their images the same names.

    STATE/builds/DIGEST_OF_THE_NAME.json     the last image built under that name, and the directories that built it
    STATE/builds/DIGEST_OF_THE_NAME.lock     locked while an image of that name is built

STATE is the per-user state directory. The builder is not recorded in a label, because that would change the image and
be pushed with it. An image that has no record, such as one that Compose built, may be used by any directory.
"""

import hashlib
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.directory_id import DirectoryId, directory_id
from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.user_state import state_directory
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.storage.files import replace_file

BUILDERS_MAX = 100  # per image; a directory that is forgotten builds it again


@attrs.frozen
class _Builder:
    path: str
    id: DirectoryId | None
    inputs: str = ""  # the digest of what its build has read, if that is known

    def is_at(self, directory: Path) -> bool:
        """Whether this is the directory, which may have been renamed since."""
        is_same = self.id is not None and self.id.is_unique and self.id == directory_id(directory)
        return is_same or self.path == str(directory.resolve())


@attrs.frozen
class _Record:
    image_id: str
    builders: tuple[_Builder, ...]


def record_build(name: str, image_id: str, directory: Path, inputs: str = "") -> None:
    """Record that the project in `directory` has built this image. A failure is ignored, as the build succeeded."""
    other_builders = [builder for builder in _builders(name, image_id) if not builder.is_at(directory)]
    builders = (_Builder(str(directory.resolve()), directory_id(directory), inputs), *other_builders)
    path = _record_path(name)
    with suppress(OSError):
        _make_parents(path)
        replace_file(path, encode_json(_Record(image_id, builders[:BUILDERS_MAX])).encode())


def other_builder(name: str, image_id: str, directory: Path) -> str:
    """Return the path of the project that built this image, or "" if the one in `directory` did or none is known."""
    builders = _builders(name, image_id)
    return builders[0].path if builders and not any(builder.is_at(directory) for builder in builders) else ""


def recorded_inputs(name: str, image_id: str, directory: Path) -> str:
    """Return the digest of the inputs from which the project in `directory` has built this image, or ""."""
    return next((builder.inputs for builder in _builders(name, image_id) if builder.is_at(directory)), "")


def make_lock_file(name: str) -> Path:
    """Return the file that a command locks while it builds this image. It is missing if it cannot be created."""
    path = _record_path(name).with_suffix(".lock")
    with suppress(OSError):
        _make_parents(path)
        path.touch()
    return path


def _make_parents(path: Path) -> None:
    for parent in (state_directory(), path.parent):
        parent.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)


def _builders(name: str, image_id: str) -> tuple[_Builder, ...]:
    try:
        record = decode_json(_record_path(name).read_bytes(), _Record)
    except OSError, MalformedObject:
        return ()
    return record.builders if image_id and record.image_id == image_id else ()


def _record_path(name: str) -> Path:
    return state_directory() / "builds" / f"{hashlib.sha256(name.encode()).hexdigest()}.json"
