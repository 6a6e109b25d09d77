"""Which directories `watch` enters and how it follows their changes, with each kind of watcher."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import trio

from swarmtui.commands.local.watch import file_changes
from swarmtui.commands.local.watch.watched_directories import WatchedDirectories
from swarmtui.commands.local.watch.watched_files import WatchedFiles
from swarmtui.project.compose.watch import WatchRule
from tests.commands.local.watch.watching import watching, write


@pytest.fixture(params=["directories", "trees", pytest.param("polling", marks=pytest.mark.slow)])
def base(request, monkeypatch, tmp_path: Path) -> Path:
    monkeypatch.setattr(file_changes, "QUIET_MS", 10)
    monkeypatch.setattr(file_changes, "POLL_INTERVAL_MS", 10)
    monkeypatch.setattr(file_changes, "watches_whole_trees", lambda: request.param == "trees")
    if request.param == "polling":
        monkeypatch.setenv("WATCHFILES_FORCE_POLLING", "1")
        monkeypatch.setenv("WATCHFILES_POLL_DELAY_MS", "5")
    return tmp_path


async def test_a_path_inside_node_modules_is_watched(base: Path) -> None:
    write(base, "node_modules/lib/a.js")
    async with watching(base, "node_modules/lib") as reported:
        write(base, "node_modules/lib/b.js")
        await reported("node_modules/lib/b.js")


@pytest.mark.parametrize("path", ["live", "live/src"])
async def test_a_link_is_followed_to_its_new_target(base: Path, path: str) -> None:
    write(base, "blue/src/a", "green/src/b")
    (base / "live").symlink_to("blue")
    async with watching(base, path) as reported:
        (base / "next").symlink_to("green")
        (base / "next").replace(base / "live")
        await reported("live/src/b")
        write(base, "green/src/c")
        await reported("live/src/c")


async def test_no_change_is_missed_while_directories_come_and_go(base: Path) -> None:
    names = [
        name for number in range(15) for name in (f"{number}.py", f"{number}/deep/a", f"{number // 2}/{number}.py")
    ]
    async with watching(base, ".") as reported:
        for name in names:
            write(base, name, "scratch/a/b")
            await trio.lowlevel.checkpoint()
            shutil.rmtree(base / "scratch")
            if name.endswith("4.py"):
                await reported(name)
        for name in names:
            await reported(name)


async def test_a_directory_is_watched_once_it_is_not_ignored(base: Path) -> None:
    write(base, "src/made/a")
    (base / ".gitignore").write_text("made")
    async with watching(base, "src") as reported:
        (base / ".gitignore").unlink()
        write(base, "src/made/b")
        await reported("src/made/b")


def test_ignored_directories_and_link_cycles_are_not_entered(tmp_path: Path) -> None:
    write(tmp_path, "node_modules/a/b", "pgdata/a", "build/a/b", "src/lib/a", "docs/conf.py", "docs/a.md")
    (tmp_path / ".gitignore").write_text("build/")
    (tmp_path / "src/up").symlink_to("..")
    (tmp_path / "src/self").symlink_to("self")
    files = WatchedFiles(WatchRule(".", ignore=("docs", "!conf.py", "pgdata")), tmp_path)
    found = WatchedDirectories.scan([tmp_path], files.may_match_below).directories
    assert found == {tmp_path / name for name in (".", "src", "src/lib", "docs")}
    assert list(files.matching_files([tmp_path / "docs"])) == [tmp_path / "docs/conf.py"]


WATCH_BESIDE_UNREADABLE = """
import os, pathlib, sys, trio
from tests.commands.local.watch.watching import watching, write
async def main(base):
    assert not os.access(base / "m", os.R_OK)
    async with watching(base, ".") as reported:
        for name in ("a/new", "z/new"):
            write(base, name)
            await reported(name)
trio.run(main, pathlib.Path(sys.argv[1]))
"""


@pytest.mark.slow
def test_an_unreadable_directory_is_skipped(tmp_path: Path) -> None:
    write(tmp_path, "a/old", "z/old")
    (tmp_path / "m").mkdir(mode=0)
    unprivileged = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search", "--inh-caps", "-all"]
    command = [*(unprivileged if os.getuid() == 0 else ()), sys.executable, "-c", WATCH_BESIDE_UNREADABLE, tmp_path]
    done = subprocess.run(command, cwd=Path(__file__).parents[4], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
