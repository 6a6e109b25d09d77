"""Reports changed files in groups, after a pause in the typing.

A watcher covers a fixed set of directories. When that set changes, a new watcher starts before the old one is read for the last
time, so no change falls between them.
"""

from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from pathlib import Path

from watchfiles import Change, awatch

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.images import build_context
from swarmtui.commands.watch import gitignore
from swarmtui.commands.watch.watched_directories import Enters, WatchedDirectories, resolve_roots
from swarmtui.platforms.file_events import watches_whole_trees
from swarmtui.util.exception_groups import leading_error
from swarmtui.util.threads import run_in_thread

PAUSE_MS = 300  # without another change, and the service is restarted
GROUP_MS_MAX = 5000  # of changes that never pause
LOOK_AGAIN_MS = 250  # for a watched path that is missing, or a link that points elsewhere
START_RETRIES_MAX = 100  # while directories vanish between the scan and the start of their watcher
_IGNORE_FILES = (gitignore.IGNORE_FILE, build_context.IGNORE_FILE)


async def follow_changes(
    paths: Sequence[Path],
    take: Callable[[list[Path]], Awaitable[None]],
    read_filter: Callable[[], Enters] = lambda: lambda _: True,
) -> None:
    """Runs until cancelled; `take` gets one group at a time. `read_filter` is called before each scan, as ignore files may have
    changed. Raises CommandFailed."""

    async def scan() -> WatchedDirectories:
        return await run_in_thread(lambda: WatchedDirectories.scan(paths, read_filter()))

    _check_readable(paths)
    async with aclosing(_groups(scan)) as groups:
        async for changed in groups:
            if changed:
                await take(sorted(changed))


def _check_readable(paths: Sequence[Path]) -> None:
    for path, root in resolve_roots(paths).items():
        if root.directory is None or (os.path.isdir(path) and root.directory != root.real):
            raise CommandFailed(f"cannot watch files: cannot read {path}")


class _Watcher:
    """Starts to watch with the first `read`."""

    def __init__(self, watched: WatchedDirectories) -> None:
        self.watched = watched
        self.needs_scan = True  # at first for directories that were made since the scan
        self.lost_directory = False  # Linux ends the watch of a deleted directory, even if it is made again
        self._directories = directories = watched.directories
        recursive = watches_whole_trees()
        self._events = awatch(
            *(one for one in directories if not recursive or directories.isdisjoint(one.parents)),
            watch_filter=None,
            step=PAUSE_MS,
            debounce=GROUP_MS_MAX,
            recursive=recursive,
            ignore_permission_denied=recursive,
            rust_timeout=LOOK_AGAIN_MS,
            yield_on_timeout=True,
        )

    async def read(self) -> set[Path]:
        """The next group; empty if nothing changed for LOOK_AGAIN_MS."""
        changed = {name for change, path in await anext(self._events) for name in self._note(change, Path(path))}
        self.needs_scan |= resolve_roots(self.watched.roots) != self.watched.roots
        return changed

    def _note(self, change: Change, path: Path) -> set[Path]:
        """Returns the watched paths that this event changes."""
        if path.parent not in self._directories:  # a recursive watcher may have come through a link
            path = Path(os.path.realpath(path.parent), path.name)
        deleted = change is Change.deleted
        self.lost_directory |= deleted and path in self._directories
        if not (names := self.watched.names_of(path)):
            return names
        is_directory = os.path.isdir(path)
        self.needs_scan |= is_directory or deleted or path.name.endswith(_IGNORE_FILES)
        # A directory stands for all its files, and is "modified" even by a new file that is ignored.
        return set() if is_directory and change is Change.modified else names

    async def aclose(self) -> None:
        await self._events.aclose()


async def _start(scan: Callable[[], Awaitable[WatchedDirectories]]) -> tuple[_Watcher, set[Path]]:
    """A running watcher, and its first group."""
    retries = 0
    while True:
        watcher = _Watcher(await scan())
        try:
            return watcher, await watcher.read()
        except (FileNotFoundError, PermissionError):
            retries += 1
            if retries > START_RETRIES_MAX:
                raise


async def _groups(scan: Callable[[], Awaitable[WatchedDirectories]]) -> AsyncGenerator[set[Path], None]:
    try:
        watcher, changed = await _start(scan)
        try:
            while True:
                needs_scan, watcher.needs_scan = watcher.needs_scan, False
                if watcher.lost_directory or (needs_scan and await scan() != watcher.watched):
                    async with aclosing(watcher) as old:
                        watcher, first = await _start(scan)
                        changed |= first | await old.read() | watcher.watched.changed_since(old.watched)
                    changed |= await watcher.read()  # both saw the latest changes, which must be reported once
                yield changed
                changed = await watcher.read()
        finally:
            await watcher.aclose()
    except (OSError, UnicodeError, ExceptionGroup) as error:  # too many directories, or a name that is not UTF-8
        raise CommandFailed(
            f"cannot watch files: {leading_error(error)}; use narrower paths in develop.watch"
        ) from None
