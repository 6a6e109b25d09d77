"""Unlinks obsolete files immediately and frees their space gradually.

On ext4, freeing 300 MB at once blocks every sync for 150 to 250 ms. On the leader, that stalls all writes of the
cluster. Unlinking a file that is still open is cheap, so the files are kept open and another thread truncates them in
small steps.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from swarmtui.storage.files import File, FileOps

FREED_BYTES_MAX = 4 * 1024 * 1024  # per step
UNLINKED_MAX = 64  # unlinked files kept open (512 MiB of log); beyond this the oldest are freed at once


class Discarded:
    """Unlinked files whose space is not yet freed. `unlink_all` and `free` may run concurrently in two threads."""

    def __init__(self, files: FileOps) -> None:
        self.files = files
        self._unlinked: deque[tuple[File, int]] = deque()  # each file with its size

    def __len__(self) -> int:
        return len(self._unlinked)

    def unlink_all(self, directory: Path, names: Sequence[str]) -> None:
        """Unlink the files in order, sync the directory, and queue their space for `free`. Raises OSError.

        The sync must come before any truncation: a truncated file that reappeared after a power loss would look
        damaged.
        """
        unlinked: list[tuple[File, int]] = []
        try:
            for path in [directory / name for name in names]:
                # An open file keeps its space until `free`. If opening fails, `unlink` frees the space at once.
                with suppress(OSError):
                    unlinked.append((self.files.open(path), self.files.size(path)))
                self.files.unlink(path)
            self.files.sync_directory(directory)
        except OSError:
            for file, _ in unlinked:
                file.close()
            raise
        self._unlinked.extend(unlinked)
        while len(self._unlinked) > UNLINKED_MAX:
            self._close_oldest_file()

    def free(self) -> Iterator[None]:
        """Free the queued files' space, yielding after each step. Errors are harmless and ignored."""
        while True:
            try:
                file, size = self._unlinked.popleft()
            except IndexError:
                return
            try:
                for new_size in range(size - FREED_BYTES_MAX, 0, -FREED_BYTES_MAX):
                    file.truncate(new_size)
                    yield
            except OSError:
                pass  # closing the file frees its remaining space
            finally:
                file.close()
            yield

    def close(self) -> None:
        """Free all remaining space at once."""
        while self._unlinked:
            self._close_oldest_file()

    def _close_oldest_file(self) -> None:
        with suppress(IndexError, OSError):  # the other thread took the file first, or closing it failed harmlessly
            self._unlinked.popleft()[0].close()
