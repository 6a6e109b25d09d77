"""The pipes through which a cluster tells other checkouts of their connections."""

import os
from contextlib import closing
from pathlib import Path

import pytest

from swarmtui.datadir.port_watchers import PortWatcher, ToldCaller, find_watchers, tell_watcher, watchers_root
from swarmtui.platforms import IS_LINUX

pytestmark = pytest.mark.skipif(not IS_LINUX, reason="only Linux has them")


@pytest.fixture(autouse=True)
def _own_state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def files() -> list[str]:
    return [path.name for path in watchers_root().rglob("*") if not path.is_dir()]


async def test_a_watcher_is_told_only_while_it_watches_the_port():
    root = watchers_root()
    with closing(PortWatcher("second", Path("/shop/.swarmtui"))) as watcher:
        watcher.watch([5432, 6379])
        watcher.watch([5432])
        assert (find_watchers(root, 5432), find_watchers(root, 6379)) == (["second"], [])
        callers = {ToldCaller(5432, label=7), ToldCaller(5432, container_id="abc")}
        for caller in (*callers, *callers, ToldCaller(6379)):
            tell_watcher(root, "second", caller)
        await watcher.wait_until_told()
        assert (watcher.take(), watcher.take()) == (callers, set())
    assert files() == []


def test_a_watcher_that_does_not_read_delays_nobody():
    with closing(PortWatcher("suspended", Path("/shop/.swarmtui"))) as watcher:
        watcher.watch([5432])
        caller = ToldCaller(5432, container_id="a" * 64)
        for _ in range(2000):
            tell_watcher(watchers_root(), "suspended", caller)
        assert (watcher.take(), watcher.take()) == ({caller}, set())


def test_the_pipe_of_a_killed_watcher_is_deleted():
    watcher = PortWatcher("killed", Path("/shop/.swarmtui"))
    watcher.watch([5432])
    os.close(watcher._pipe)
    assert find_watchers(watchers_root(), 5432) == []
    assert files() == []


def test_the_link_of_a_killed_watcher_is_deleted_without_its_successors_pipe():
    killed = PortWatcher("shop", Path("/shop/.swarmtui"))
    killed.watch([5432])
    os.close(killed._pipe)
    with closing(PortWatcher("shop", Path("/shop/.swarmtui"))) as watcher:
        watcher.watch([8000])
        assert find_watchers(watchers_root(), 5432) == []
        watcher.watch([8000, 5432])
        assert find_watchers(watchers_root(), 5432) == ["shop"]
    assert files() == []


def test_a_watcher_without_a_state_directory_is_told_nothing(monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", os.devnull)
    with closing(PortWatcher("homeless", Path("/shop/.swarmtui"))) as watcher:
        watcher.watch([5432])
        assert watcher.take() == set()
