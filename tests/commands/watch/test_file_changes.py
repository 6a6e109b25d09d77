"""Watching survives a directory that is deleted and recreated, as builds and Git do."""

import shutil
from pathlib import Path

import pytest
import trio

from swarmtui.commands.watch import file_changes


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
