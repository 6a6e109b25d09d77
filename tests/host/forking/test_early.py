"""A host's process that is begun before its cluster exists."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from swarmtui.commands.machine.start_host import ensure_host
from swarmtui.datadir.host_info import running_host
from swarmtui.host.forking import early
from tests.host.helpers import LIMIT_S, Machine, until

pytestmark = pytest.mark.cluster


def begun(directory: Path, monkeypatch: pytest.MonkeyPatch) -> subprocess.Popen[bytes] | None:
    monkeypatch.chdir(directory)
    early.begin()
    return early._begun


async def test_it_becomes_the_host_of_the_next_cluster(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    process = begun(machine.layout.directory.parent, monkeypatch)
    assert process is not None
    info = await ensure_host(machine.layout.directory)
    assert info.pid == process.pid
    assert "all modules are loaded" in machine.layout.host_log.read_text()
    assert begun(machine.layout.directory, monkeypatch) is None, "one runs already"
    process.kill()
    await until(lambda: process.poll() is not None, "the host has ended")


async def test_one_that_nobody_needs_ends(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    info = await machine.up()
    machine.layout.host_info.rename(machine.layout.directory / "away")  # as it is not looked for at other places
    process = begun(machine.layout.directory, monkeypatch)
    (machine.layout.directory / "away").rename(machine.layout.host_info)
    assert process is not None
    assert await ensure_host(machine.layout.directory) == info
    assert process.wait(LIMIT_S) == 0
    assert running_host(machine.layout.directory) == info


async def test_one_that_was_killed_is_replaced(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    process = begun(machine.layout.directory.parent, monkeypatch)
    assert process is not None
    process.kill()
    process.wait(LIMIT_S)
    info = await ensure_host(machine.layout.directory)
    assert info.pid != process.pid
