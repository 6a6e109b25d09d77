"""Writes files, and waits until a watcher reports them."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import trio

from swarmtui.commands.local.watch import file_changes
from swarmtui.commands.local.watch.watched_directories import DirectoryFilter
from swarmtui.commands.local.watch.watched_files import WatchedFiles
from swarmtui.project.compose.watch import WatchRule
from tests.support.waiting import until


def write(base: Path, *names: str) -> None:
    for name in names:
        (base / name).parent.mkdir(parents=True, exist_ok=True)
        (base / name).write_text("1")


@asynccontextmanager
async def watching(base: Path, path: str) -> AsyncIterator[Callable[[str], Awaitable[None]]]:
    """Watch `path`, and yield a function that waits until a file has been reported."""
    rule, seen = WatchRule(path), set()

    async def on_changes(changed: list[Path]) -> None:
        seen.update(WatchedFiles(rule, base).matching_files(changed))

    async with trio.open_nursery() as nursery:
        paths = WatchedFiles(rule, base).paths
        has_started = trio.Event()

        async def on_started() -> None:
            has_started.set()

        def load_filter() -> DirectoryFilter:
            return WatchedFiles(rule, base).may_match_below

        nursery.start_soon(file_changes.follow_changes, paths, on_changes, load_filter, on_started)
        await has_started.wait()
        yield lambda name: until(lambda: base / name in seen, f"a change of {name}")
        nursery.cancel_scope.cancel()
