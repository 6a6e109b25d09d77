"""Keeps `.swarmtui/` out of the build context, so that `COPY .` cannot put keys and secrets into an image.

The user's files are not changed. BuildKit gets a copy of the Dockerfile, with an extended ignore file beside it. Other
builders read only the context's own ignore file, so they get the context as a filtered archive. An additional context
must be a directory, and only its own ignore file applies to it, so the builder gets a filtered copy.
"""

import os
import shutil
import stat
import tarfile
from collections.abc import Iterator
from pathlib import Path

import attrs

from swarmtui.commands.local.images.dockerignore import DockerIgnore
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.project.compose.build import Build

DOCKERFILES = ("Dockerfile", "dockerfile", "Containerfile")
IGNORE_FILE = ".dockerignore"
OUTSIDE_NAME = ".dockerfile.outside"  # archive name of a Dockerfile from outside the context


@attrs.frozen
class BuildContext:
    """A local build context and its Dockerfile. The methods raise OSError and ValueError."""

    top: Path  # the context's root directory
    dockerfile: Path

    @classmethod
    def of(cls, build: Build, directory: Path) -> BuildContext:
        """Locate the build's context and Dockerfile in the project `directory`. The Dockerfile may not exist."""
        top = (directory / build.context).resolve()
        names = (build.dockerfile,) if build.dockerfile else DOCKERFILES
        files = [top / name for name in names]
        return cls(top, next(filter(os.path.exists, files), files[0]))

    def read_ignore_file(self) -> list[str]:
        """Return the lines of the ignore file that BuildKit would use."""
        dockerfile_ignore_file = Path(f"{self.dockerfile}{IGNORE_FILE}")
        return _read_lines(dockerfile_ignore_file if dockerfile_ignore_file.exists() else self.top / IGNORE_FILE)

    def copy_dockerfile(self, scratch: Path) -> Path:
        """Copy the Dockerfile to `scratch` for BuildKit, with an ignore file that also excludes `.swarmtui/`."""
        copy = scratch / self.dockerfile.name
        shutil.copyfile(self.dockerfile, copy)
        _write_lines(Path(f"{copy}{IGNORE_FILE}"), [*self.read_ignore_file(), f"**/{DIRECTORY_NAME}"])
        return copy

    def pack(self, archive: Path) -> str:
        """Write the context to a tar archive and return the Dockerfile's name in it.

        The Dockerfile and the ignore file are always included: the builder needs them, and drops them itself if they
        are ignored.
        """
        lines = read_ignore_lines(self.top)
        dockerfile = self.dockerfile.resolve()
        files = {name: self.top / name for name in self._walk("", DockerIgnore(lines))}
        if lines:
            files[IGNORE_FILE] = (self.top / IGNORE_FILE).resolve()
        if dockerfile.is_relative_to(self.top) and DIRECTORY_NAME not in dockerfile.relative_to(self.top).parts:
            archive_name = dockerfile.relative_to(self.top).as_posix()
        else:
            # The Dockerfile gets a name of its own, which is ignored so that `COPY .` does not put it into the image.
            archive_name = OUTSIDE_NAME
            files[IGNORE_FILE] = archive.with_name(IGNORE_FILE)
            _write_lines(files[IGNORE_FILE], [*(lines or [IGNORE_FILE]), OUTSIDE_NAME])
        # Use the GNU format: Docker detects an archive from its first kilobyte, which a PAX header would fill.
        with tarfile.open(archive, "w", format=tarfile.GNU_FORMAT) as tar:
            for name, path in {**files, archive_name: dockerfile}.items():
                tar.add(path, name, recursive=False, filter=_with_root_owner)
        return archive_name

    def _walk(self, prefix: str, ignore: DockerIgnore) -> Iterator[str]:
        for entry in sorted(os.scandir(self.top / prefix), key=lambda entry: entry.name):
            name = prefix + entry.name
            if entry.name == DIRECTORY_NAME:
                continue
            if not ignore.ignores(name):
                yield name
            if entry.is_dir(follow_symlinks=False) and ignore.should_enter(name):
                yield from self._walk(f"{name}/", ignore)


def copy_additional_context(top: Path, copy: Path) -> None:
    """Copy a directory without `.swarmtui/`. Raises OSError and ValueError.

    Ignored directories are left out to save time. The builder applies the rest of the ignore file, which is copied too.
    """
    ignore = DockerIgnore(read_ignore_lines(top))
    _copy_tree(top, copy, "", ignore)
    if (top / IGNORE_FILE).is_symlink() and (top / IGNORE_FILE).exists():  # the link may lead out of the copy
        (copy / IGNORE_FILE).unlink()
        shutil.copyfile(top / IGNORE_FILE, copy / IGNORE_FILE)


def _copy_tree(source: Path, copy: Path, prefix: str, ignore: DockerIgnore) -> None:
    """Copy a directory. What is unreadable becomes an unreadable empty entry, so only a build that needs it fails."""
    try:
        entries = [entry for entry in os.scandir(source) if entry.name != DIRECTORY_NAME]
    except PermissionError:
        copy.mkdir(mode=0)
        return
    copy.mkdir()
    for entry in entries:
        name = prefix + entry.name
        if entry.is_symlink():
            (copy / entry.name).symlink_to(os.readlink(entry))
        elif entry.is_file():
            _link_or_copy(Path(entry), copy / entry.name)
        elif entry.is_dir() and not ignore.ignores_all_below(name):
            _copy_tree(Path(entry), copy / entry.name, f"{name}/", ignore)
    shutil.copystat(source, copy)
    # Keep it writable: to empty a read-only directory, the cleanup would change the modes of the linked files.
    copy.chmod(stat.S_IMODE(source.stat().st_mode) | stat.S_IRWXU)


def _link_or_copy(source: Path, copy: Path) -> None:
    try:
        os.link(source, copy)
    except FileNotFoundError:  # deleted since it was listed
        return
    except OSError:  # on another file system, or owned by another user
        if os.access(source, os.R_OK):
            shutil.copy2(source, copy)
        else:
            copy.touch(mode=0)


def _with_root_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


def read_ignore_lines(top: Path) -> list[str]:
    """Return the lines of the ignore file at the root of a context. Raises OSError."""
    return _read_lines(top / IGNORE_FILE)


def _read_lines(file: Path) -> list[str]:
    return file.read_text("utf-8-sig", "surrogateescape").splitlines() if file.exists() else []


def _write_lines(file: Path, lines: list[str]) -> None:
    file.write_text("".join(f"{line}\n" for line in lines), "utf-8", "surrogateescape")
