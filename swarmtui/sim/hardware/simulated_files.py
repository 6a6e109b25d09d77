"""An in-memory file system that can lose power, tear writes, flip bits, fill up and fail.

Files and names each have a visible and a durable state. `sync` makes a file's bytes durable, and `sync_directory` the
names in a directory. `lose_power` reverts to the durable state plus a random part of the rest: any subset of the
unsynced sectors, and a prefix of the unsynced name changes. All randomness comes from the caller.
"""

import errno
import os
from collections.abc import Callable
from pathlib import Path

import attrs

SECTOR = 512
CAPACITY_BYTES = 1 << 40


@attrs.define(eq=False)
class Content:
    """The bytes of one file (an inode): the visible state, the durable state, and the unsynced writes."""

    visible: bytearray = attrs.field(factory=bytearray)
    durable: bytearray = attrs.field(factory=bytearray)
    unsynced: list[tuple[int, bytes]] = attrs.field(factory=list)

    def write(self, offset: int, data: bytes) -> None:
        _overwrite_bytes(self.visible, offset, data)
        self.unsynced.append((offset, data))

    def sync(self) -> None:
        for offset, data in self.unsynced:
            _overwrite_bytes(self.durable, offset, data)
        self.unsynced.clear()

    def fail_to_sync(self, draw: Callable[[], float]) -> None:
        """Persist a random subset of the unsynced sectors. The others stay visible but never become durable.

        `draw` returns a random number in [0, 1), and is called once for each sector.
        """
        for offset, data in self.unsynced:
            for start, piece in _split_into_sectors(offset, data):
                if draw() < 0.5:
                    _overwrite_bytes(self.durable, start, piece)
        self.unsynced.clear()

    def lose_power(self, draw: Callable[[], float]) -> None:
        self.fail_to_sync(draw)
        self.visible = bytearray(self.durable)


def _overwrite_bytes(content: bytearray, offset: int, data: bytes) -> None:
    if len(content) < offset:
        content.extend(bytes(offset - len(content)))
    content[offset : offset + len(data)] = data


def _split_into_sectors(offset: int, data: bytes) -> list[tuple[int, bytes]]:
    pieces = []
    start = 0
    while start < len(data):
        stop = min(len(data), start + SECTOR - (offset + start) % SECTOR)
        pieces.append((offset + start, data[start:stop]))
        start = stop
    return pieces


NameChange = tuple[Path, Content | None]
"""A directory change: a path and its new content, or None if it was unlinked."""


class SimulatedFile:
    """An open file. It becomes unusable when the power fails or the process is killed."""

    def __init__(self, disk: SimulatedFileSystem, path: Path, content: Content) -> None:
        self._disk = disk
        self._path = path
        self._content = content
        self._generation = disk.generation

    def write_at(self, data: bytes, offset: int) -> None:
        self._begin_operation("write", len(data))
        added_bytes = offset + len(data) - len(self._content.visible)
        self._disk.require_space(max(0, added_bytes), self._path)
        self._content.write(offset, bytes(data))

    def write_durably_at(self, data: bytes, offset: int) -> None:
        """Write and sync as two steps, so that the power can fail between them."""
        self.write_at(data, offset)
        self.sync()

    def read_at(self, offset: int, length: int) -> bytes:
        self._begin_operation("read", length)
        return bytes(self._content.visible[offset : offset + length])

    def truncate(self, size: int) -> None:
        """Truncate the file durably at once, to expose any caller that relies on a power cut undoing it."""
        self._begin_operation("truncate", size)
        del self._content.visible[size:]
        del self._content.durable[size:]

    def sync(self) -> None:
        try:
            self._begin_operation("sync", 0)
        except OSError:
            self._content.fail_to_sync(self._disk.draw_for_failed_sync)
            raise
        self._content.sync()

    def drop_cache(self) -> None:
        self.sync()
        self._content.visible = bytearray(self._content.durable)

    def close(self) -> None:
        """Do nothing: closing a file does not sync it."""

    def _begin_operation(self, operation: str, length: int) -> None:
        if self._generation != self._disk.generation:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF), str(self._path))
        self._disk.begin_operation(operation, self._path, length)


class SimulatedFileSystem:
    """An in-memory implementation of `FileOps`.

    `on_step(operation, path, length)` is called before every operation, and may raise OSError or any exception that
    stands for a power cut. `steps` counts the operations.

    After a failed sync the data stays visible, but only some sectors are durable. They are chosen with random numbers
    from `draw_for_failed_sync`. By default, none is durable.
    """

    def __init__(self, capacity_bytes: int = CAPACITY_BYTES) -> None:
        self.capacity_bytes = capacity_bytes
        self.on_step: Callable[[str, Path, int], None] | None = None
        self.draw_for_failed_sync: Callable[[], float] = lambda: 1.0
        self.steps = 0
        self.generation = 0  # incremented to invalidate all open files
        self._visible: dict[Path, Content] = {}
        self._durable: dict[Path, Content] = {}
        self._unsynced: list[NameChange] = []
        self._directories: set[Path] = set()

    # ---- file operations ----

    def make_directory(self, path: Path) -> None:
        self.begin_operation("make directory", path)
        self._directories.update((path, *path.parents))

    def names(self, directory: Path) -> list[str]:
        self.begin_operation("list", directory)
        if directory not in self._directories:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(directory))
        return sorted(path.name for path in self._visible if path.parent == directory)

    def size(self, path: Path) -> int:
        return len(self._find(path).visible)

    def create(self, path: Path, size: int) -> SimulatedFile:
        self.begin_operation("create", path)
        self.require_space(size, path)
        content = Content(bytearray(size))
        if size:
            content.unsynced.append((0, bytes(size)))
        self._set_directory_entry(path, content)
        return SimulatedFile(self, path, content)

    def open(self, path: Path) -> SimulatedFile:
        self.begin_operation("open", path)
        return SimulatedFile(self, path, self._find(path))

    def rename(self, old: Path, new: Path) -> None:
        self.begin_operation("rename", new)
        content = self._find(old)
        self._set_directory_entry(new, content)
        self._set_directory_entry(old, None)

    def unlink(self, path: Path) -> None:
        self.begin_operation("unlink", path)
        if path in self._visible:
            self._set_directory_entry(path, None)

    def sync_directory(self, directory: Path) -> None:
        self.begin_operation("sync directory", directory)
        for path, content in self._unsynced:
            if path.parent == directory:
                _link_or_unlink(self._durable, path, content)
        self._unsynced = [change for change in self._unsynced if change[0].parent != directory]

    def free_bytes(self, directory: Path) -> int:
        return self.capacity_bytes - sum(len(content.visible) for content in self._visible.values())

    def is_writable(self, directory: Path) -> bool:
        return True

    # ---- faults and inspection ----

    def lose_power(self, draw: Callable[[], float]) -> None:
        """Keep a random part of the unsynced changes, and invalidate open files. `draw` returns values in [0, 1)."""
        self.generation += 1
        kept_count = int(draw() * (len(self._unsynced) + 1))
        for path, content in self._unsynced[:kept_count]:
            _link_or_unlink(self._durable, path, content)
        self._unsynced.clear()
        for content in dict.fromkeys(self._durable.values()):
            content.lose_power(draw)
        self._visible = dict(self._durable)

    def kill_process(self) -> None:
        """Simulate a killed process: invalidate open files, but keep all writes visible."""
        self.generation += 1

    def flip_bit(self, path: Path, offset: int, bit: int) -> None:
        self.damage(path, offset, bytes([self._find(path).visible[offset] ^ (1 << bit)]))

    def damage(self, path: Path, offset: int, data: bytes) -> None:
        """Overwrite bytes in both the visible and the durable state, as disk corruption does."""
        content = self._find(path)
        _overwrite_bytes(content.visible, offset, data)
        _overwrite_bytes(content.durable, offset, data)

    def read(self, path: Path) -> bytes:
        return bytes(self._find(path).visible)

    def copy(self) -> SimulatedFileSystem:
        """Return an independent disk with the same visible, durable and unsynced content."""
        other = SimulatedFileSystem(self.capacity_bytes)
        contents = {*self._visible.values(), *self._durable.values()}
        contents |= {content for _, content in self._unsynced if content is not None}
        copies = {
            id(content): Content(bytearray(content.visible), bytearray(content.durable), list(content.unsynced))
            for content in contents
        }
        other._visible = {path: copies[id(content)] for path, content in self._visible.items()}
        other._durable = {path: copies[id(content)] for path, content in self._durable.items()}
        other._unsynced = [(path, None if content is None else copies[id(content)]) for path, content in self._unsynced]
        other._directories = set(self._directories)
        return other

    def restore_from(self, copy: SimulatedFileSystem, directory: Path) -> None:
        """Durably replace everything below `directory` with the copy's visible state, and invalidate open files."""
        self.generation += 1
        for names in (self._visible, self._durable):
            for path in [path for path in names if path.is_relative_to(directory)]:
                del names[path]
        self._unsynced = [change for change in self._unsynced if not change[0].is_relative_to(directory)]
        for path, content in copy._visible.items():
            if path.is_relative_to(directory):
                self._visible[path] = self._durable[path] = Content(
                    bytearray(content.visible), bytearray(content.visible)
                )

    def begin_operation(self, operation: str, path: Path, length: int = 0) -> None:
        self.steps += 1
        if self.on_step is not None:
            self.on_step(operation, path, length)

    def require_space(self, length: int, path: Path) -> None:
        if length > self.free_bytes(path.parent):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(path))

    def _find(self, path: Path) -> Content:
        content = self._visible.get(path)
        if content is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))
        return content

    def _set_directory_entry(self, path: Path, content: Content | None) -> None:
        _link_or_unlink(self._visible, path, content)
        self._unsynced.append((path, content))


def _link_or_unlink(names: dict[Path, Content], path: Path, content: Content | None) -> None:
    if content is None:
        names.pop(path, None)
    else:
        names[path] = content
