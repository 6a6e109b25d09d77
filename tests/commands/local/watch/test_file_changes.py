"""Watching survives a directory that is deleted and recreated, as builds and Git do, and lost events."""

import os
import shutil
from contextlib import aclosing
from pathlib import Path

import pytest
import trio
from watchfiles import Change

from swarmtui.commands.local.watch import file_changes
from swarmtui.commands.local.watch.watched_directories import WatchedDirectories


@pytest.mark.parametrize("watched", ["dist", "dist/app.js"])
@pytest.mark.parametrize("at_once", [True, False])
async def test_a_recreated_directory_is_watched_again(tmp_path: Path, monkeypatch, watched, at_once):
    monkeypatch.setattr(file_changes, "QUIET_MS", 5)
    monkeypatch.setattr(file_changes, "POLL_INTERVAL_MS", 5)
    file, seen = tmp_path / "dist" / "app.js", set()

    async def on_changes(changed: list[Path]) -> None:
        seen.update(changed)

    async def write_until_seen() -> None:
        file.parent.mkdir(exist_ok=True)
        seen.clear()
        while file not in seen:
            file.write_text("1")
            await trio.sleep(0.03)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(file_changes.follow_changes, [tmp_path / watched], on_changes)
        with trio.fail_after(20):
            await write_until_seen()
            seen.clear()
            shutil.rmtree(file.parent)
            while not (at_once or seen):
                await trio.sleep(0.01)
            for _ in range(3):
                await write_until_seen()
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("cause", ["suspension", "flood"])
async def test_changes_whose_events_were_lost_are_reported_once(tmp_path: Path, monkeypatch, cause):
    clock, batches, done = [0.0], [], trio.Event()
    monkeypatch.setattr(file_changes, "monotonic", lambda: clock[0])
    monkeypatch.setattr(file_changes, "FLOOD_EVENTS_MIN", 2)
    for name in ("edited", "deleted", "reported", "late", "untouched", "old/file"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()

    def edit(name: str) -> set[tuple[Change, str]]:
        (tmp_path / name).write_text("new")
        return {(Change.modified, str(tmp_path / name))}

    def script():
        yield set()
        yield edit("reported")
        edit("edited")
        (tmp_path / "deleted").unlink()
        (tmp_path / "old").rename(tmp_path / "new")
        late = edit("late")
        clock[0] += 60 * (cause == "suspension")
        yield edit("a.o") | edit("b.o") if cause == "flood" else set()
        yield late
        for _ in range(8):
            clock[0] += 60
            yield set()
        done.set()

    async def events(*paths, **options):
        for batch in steps:
            yield batch
        await trio.sleep_forever()

    async def on_changes(changed: list[Path]) -> None:
        batches.append([path.name for path in changed if path.suffix != ".o"])

    steps = script()
    monkeypatch.setattr(file_changes, "awatch", events)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(file_changes.follow_changes, [tmp_path], on_changes)
        with trio.fail_after(20):
            await done.wait()
        nursery.cancel_scope.cancel()
    assert list(filter(None, batches)) == [["reported"], ["deleted", "edited", "late", "new", "old", "file"]]


@pytest.mark.parametrize("polls", ["false", "true"])
@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_file_replaced_by_an_older_temporary_one_is_the_only_change(tmp_path, monkeypatch, polls, is_deleted):
    monkeypatch.setenv("WATCHFILES_FORCE_POLLING", polls)
    monkeypatch.setattr(file_changes, "QUIET_MS", 20)
    monkeypatch.setattr(file_changes, "POLL_INTERVAL_MS", 20)
    monkeypatch.setattr(file_changes, "COMPARE_INTERVAL_S", 0)
    page = tmp_path / "page"
    page.write_text("one")
    async with aclosing(file_changes._Watcher(WatchedDirectories.scan([tmp_path], lambda _: True))) as watcher:
        await watcher.read()
        temporary = tmp_path / "sedAbc123"
        temporary.write_text("two")
        os.utime(temporary, (1, 1))
        temporary.replace(page)
        if is_deleted:
            page.unlink()
        changed = set()
        with trio.fail_after(20):
            while page not in changed:
                changed |= await watcher.read()
    assert changed == {page}


async def test_an_edit_right_after_the_start_is_reported(tmp_path: Path, monkeypatch):
    monkeypatch.setattr(file_changes, "QUIET_MS", 5)
    monkeypatch.setattr(file_changes, "POLL_INTERVAL_MS", 5)
    file = tmp_path / "app.py"

    async def on_started() -> None:
        file.write_text("new")

    async def on_changes(changed: list[Path]) -> None:
        assert changed == [file]
        following.cancel()

    with trio.fail_after(20), trio.CancelScope() as following:
        await file_changes.follow_changes([tmp_path], on_changes, on_started=on_started)
