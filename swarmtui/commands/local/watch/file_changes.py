"""Reports changed files in batches, once the changes pause.

A watcher covers a fixed set of directories. When that set changes, a new watcher starts before the old one is read for
the last time, so no change is missed.

Linux drops events when its queue is full, and watchfiles does not report that. So after a flood of events, or a pause
in which this process may have been suspended, the files are compared with their last known state. Where
watchfiles polls, they are compared regularly, because it misses a file that is replaced by an older copy.
"""

import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from pathlib import Path
from time import monotonic

import trio
from watchfiles import Change, awatch

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.images import build_context
from swarmtui.commands.local.watch import gitignore
from swarmtui.commands.local.watch.file_states import FileStates
from swarmtui.commands.local.watch.watched_directories import DirectoryFilter, WatchedDirectories, resolve_roots
from swarmtui.commands.local.watch.watched_files import sort_paths
from swarmtui.platforms.file_events import needs_polling, watches_whole_trees
from swarmtui.util.exception_groups import primary_error
from swarmtui.util.threads import run_in_thread

QUIET_MS = 300  # a batch ends after this long without a change
BATCH_MS_MAX = 5000  # a batch ends after this long even if changes continue
POLL_INTERVAL_MS = 250  # poll interval for a missing path or a retargeted link
START_RETRIES_MAX = 100  # a directory can vanish between the scan and the start of the watcher
STALL_S = 1.0  # if reads are this far apart, the process may have been suspended
COMPARE_INTERVAL_S = 2.0  # between comparisons of all files, where watchfiles polls
FLOOD_EVENTS_MIN = 1000  # a batch this large may have overflowed the system's queue, which holds 16,384 events
_IGNORE_FILES = (gitignore.IGNORE_FILE, build_context.IGNORE_FILE)


async def follow_changes(
    paths: Sequence[Path],
    on_changes: Callable[[list[Path]], Awaitable[None]],
    load_filter: Callable[[], DirectoryFilter] = lambda: lambda _: True,
    on_started: Callable[[], Awaitable[None]] = trio.lowlevel.checkpoint,
) -> None:
    """Call `on_changes` with each batch of changed paths, until cancelled. Raises CommandFailed.

    `load_filter` returns a function that says whether to enter a directory; by default, all are entered. It is called
    before each scan, because the ignore files may have changed. From `on_started` on, no change is missed.
    """

    async def scan() -> WatchedDirectories:
        return await run_in_thread(lambda: WatchedDirectories.scan(paths, load_filter()))

    _check_readable(paths)
    async with aclosing(_change_batches(scan)) as batches:
        await anext(batches)
        await on_started()
        async for changed in batches:
            if changed:
                await on_changes(sort_paths(changed))


def _check_readable(paths: Sequence[Path]) -> None:
    for path, root in resolve_roots(paths).items():
        if root.directory is None or (os.path.isdir(path) and root.directory != root.real):
            raise CommandFailed(f"cannot watch files: cannot read {path}")


class _Watcher:
    """Watches a fixed set of directories, starting with the first `read`."""

    def __init__(self, watched: WatchedDirectories) -> None:
        self.watched = watched
        self.needs_scan = True  # directories may have been created since the scan
        self.has_lost_directory = False  # Linux stops watching a deleted directory, even if it is recreated
        self._directories = directories = watched.directories
        self._states: FileStates | None = None
        self._read_at = monotonic()
        self._compared_at = self._read_at
        self._is_polling = needs_polling()
        self._unreported: set[Path] = set()  # changed files whose events are lost, or will be in the next batch
        recursive = watches_whole_trees()
        self._events = awatch(
            *(directory for directory in directories if not recursive or directories.isdisjoint(directory.parents)),
            watch_filter=None,
            step=QUIET_MS,
            debounce=BATCH_MS_MAX,
            recursive=recursive,
            force_polling=self._is_polling,
            ignore_permission_denied=recursive,
            rust_timeout=POLL_INTERVAL_MS,
            yield_on_timeout=True,
        )

    async def read(self) -> set[Path]:
        """Return the next batch, which is empty if nothing changed for POLL_INTERVAL_MS."""
        batch = await anext(self._events)
        events = {(change, self._real_path(Path(path))) for change, path in batch}
        paths = {path for _, path in events}
        changed = {*self._handle_lost_event(path) for path in self._unreported - paths}
        temporary = await self._find_temporary(events)
        events = {(change, path) for change, path in events if path not in temporary}
        self._unreported = await self._find_unreported(paths)
        changed |= {*self._handle_event(change, path) for change, path in events}
        self.needs_scan |= resolve_roots(self.watched.roots) != self.watched.roots
        return changed

    async def read_last(self) -> set[Path]:
        """Return the last batch, with the changes that `read` would leave for the next one."""
        return await self.read() | {*self._handle_lost_event(path) for path in self._unreported}

    async def _find_temporary(self, events: set[tuple[Change, Path]]) -> set[Path]:
        """Return the paths that came and went within the batch, like the file through which an editor saves."""
        added = {path for change, path in events if change is Change.added} - self._unreported
        if not added or self._states is None:
            return set()
        return await run_in_thread(self._states.still_missing, added)

    async def _find_unreported(self, reported: set[Path]) -> set[Path]:
        """Return the other changed paths, if events may have been lost since the last read."""
        unreported: set[Path] = set()
        if self._states is None:
            self._states = await run_in_thread(FileStates, self._directories)
        else:
            if reported:
                await run_in_thread(self._states.refresh, reported)
            is_due = self._is_polling and monotonic() - self._compared_at >= COMPARE_INTERVAL_S
            if is_due or len(reported) >= FLOOD_EVENTS_MIN or monotonic() - self._read_at >= STALL_S:
                unreported = await run_in_thread(self._states.take_changed)
                self._compared_at = monotonic()
        self._read_at = monotonic()
        return unreported

    def _real_path(self, path: Path) -> Path:
        if path.parent not in self._directories:  # a recursive watcher may report a path through a link
            return Path(os.path.realpath(path.parent), path.name)
        return path

    def _handle_lost_event(self, path: Path) -> set[Path]:
        """Like `_handle_event`, for a path that has changed without an event."""
        names = self._handle_event(Change.added if os.path.lexists(path) else Change.deleted, path)
        self.has_lost_directory |= bool(names)  # its directory may have been recreated, unnoticed too
        return names

    def _handle_event(self, change: Change, path: Path) -> set[Path]:
        """Return the watched paths that the event affects, and record whether a new scan is needed."""
        is_deleted = change is Change.deleted
        self.has_lost_directory |= is_deleted and path in self._directories
        names = self.watched.watched_paths(path)
        if not names:
            return names
        is_directory = os.path.isdir(path)
        self.needs_scan |= is_directory or is_deleted or path.name.endswith(_IGNORE_FILES)
        # Skip a directory's "modified" event: even an ignored file causes it, and all its files would seem changed.
        return set() if is_directory and change is Change.modified else names

    async def aclose(self) -> None:
        await self._events.aclose()


async def _start_watcher(scan: Callable[[], Awaitable[WatchedDirectories]]) -> tuple[_Watcher, set[Path]]:
    """Start a watcher for the directories that `scan` finds, and return it with its first batch."""
    retries = 0
    while True:
        watcher = _Watcher(await scan())
        try:
            return watcher, await watcher.read()
        except FileNotFoundError, PermissionError:
            retries += 1
            if retries > START_RETRIES_MAX:
                raise


async def _change_batches(scan: Callable[[], Awaitable[WatchedDirectories]]) -> AsyncGenerator[set[Path]]:
    """Yield an empty batch as soon as the watcher runs, and then the changes."""
    try:
        watcher, changed = await _start_watcher(scan)
        try:
            yield set()
            while True:
                needs_scan = watcher.needs_scan
                watcher.needs_scan = False
                if watcher.has_lost_directory or (needs_scan and await scan() != watcher.watched):
                    async with aclosing(watcher) as old_watcher:
                        watcher, first_batch = await _start_watcher(scan)
                        last_batch = await old_watcher.read_last()
                        changed |= first_batch | last_batch | watcher.watched.changed_since(old_watcher.watched)
                    changed |= await watcher.read()  # both watchers saw the latest changes; report them once
                yield changed
                changed = await watcher.read()
        finally:
            await watcher.aclose()
    except (OSError, UnicodeError, ExceptionGroup) as error:  # too many directories, or a name that is not UTF-8
        raise CommandFailed(
            f"cannot watch files: {primary_error(error)}; use narrower paths in develop.watch"
        ) from None
