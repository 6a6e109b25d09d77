"""A host that starts before its directory is known: it serves the directory that it is given, or leaves nothing."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.cli.start import may_start_host
from swarmtui.commands.machine.early_host import early_host
from swarmtui.commands.machine.start_host import HostFailed, ensure_host
from swarmtui.datadir.host_info import is_locked, parse_host_directory, running_host, served_directory
from swarmtui.host.late_directory import FROM_INPUT
from swarmtui.program import command
from tests.host.helpers import Machine, alive, dummy_host_command
from tests.host.machine_fixture import machine as machine
from tests.support.command_lines import command_lines
from tests.support.tiers import linux_only
from tests.support.waiting import until, wait_for

pytestmark = [pytest.mark.cluster, linux_only("an early host"), pytest.mark.slow]
LIMIT_S = 60.0


def find_early_host(parent: int) -> psutil.Process | None:
    for child in psutil.Process(parent).children():
        try:
            if FROM_INPUT in child.cmdline():
                return child
        except psutil.NoSuchProcess:
            continue
    return None


@pytest.fixture
def early(monkeypatch: pytest.MonkeyPatch) -> Iterator[psutil.Process]:
    """An early host that has dummy nodes."""
    monkeypatch.setattr(
        "swarmtui.commands.machine.early_host.command", lambda _, *words: command("tests.host.dummy_host", *words)
    )
    with early_host():
        yield wait_for(lambda: find_early_host(os.getpid()), "the early host")


async def start(machine: Machine) -> int:
    return (await ensure_host(machine.layout.directory, command=dummy_host_command, limit_s=LIMIT_S)).pid


@pytest.mark.any_user
async def test_an_early_host_serves_its_directory_and_can_be_found(machine: Machine, early: psutil.Process) -> None:
    assert await start(machine) == early.pid
    await machine.until_power("running")
    info = running_host(machine.layout.directory)
    assert info is not None
    assert served_directory(info) == machine.layout.directory
    assert os.readlink(f"/proc/{early.pid}/fd/0") == os.devnull


async def test_an_early_host_is_killed_if_the_cluster_has_a_host(machine: Machine, early: psutil.Process) -> None:
    with subprocess.Popen(dummy_host_command(machine.layout.directory)) as other:  # noqa: ASYNC220
        try:
            await until(lambda: running_host(machine.layout.directory), timeout_s=LIMIT_S)
            assert await start(machine) == other.pid
            assert not alive(early.pid)
        finally:
            other.kill()


@pytest.mark.any_user
async def test_an_early_host_is_killed_if_another_host_takes_the_lock_first(
    machine: Machine, early: psutil.Process
) -> None:
    early.suspend()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(start, machine)
        await until(machine.layout.host_log.exists, "the early host has been sent its directory")
        winner = await start(machine)
    assert winner != early.pid
    assert not alive(early.pid)


async def test_another_host_starts_if_the_early_host_was_killed(machine: Machine, early: psutil.Process) -> None:
    early.kill()
    await until(lambda: not alive(early.pid))
    assert await start(machine) != early.pid


async def test_an_early_host_starts_nothing_after_the_command_has_stopped_waiting(
    machine: Machine, early: psutil.Process
) -> None:
    early.suspend()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(start, machine)
        await until(machine.layout.host_log.exists, "the early host has been sent its directory")
        nursery.cancel_scope.cancel()
    early.resume()
    await until(lambda: not alive(early.pid), timeout_s=LIMIT_S)
    assert not is_locked(machine.layout.directory)
    assert machine.layout.host_log.read_text() == ""


async def test_an_import_error_of_the_early_host_is_reported(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    broken = "import sys; from swarmtui.host.main import main; main(sys.argv[1:], program='not_installed')"
    monkeypatch.setattr(
        "swarmtui.commands.machine.early_host.command", lambda _, *words: [sys.executable, "-c", broken, *words]
    )
    with early_host(), pytest.raises(HostFailed, match="No module named 'not_installed'"):
        await start(machine)


@pytest.mark.parametrize("ending", [None, signal.SIGINT, signal.SIGKILL], ids=["refusal", "Ctrl-C", "kill"])
def test_nothing_is_left_of_an_up_that_ends_before_it_has_a_project(tmp_path: Path, ending: int | None) -> None:
    argv, pipe = command("swarmtui", "up", "-d", "-f", "-"), subprocess.PIPE
    with subprocess.Popen(argv, cwd=tmp_path, stdin=pipe, stdout=pipe, stderr=pipe) as up:
        host = wait_for(lambda: find_early_host(up.pid), "the early host")
        if ending is not None:
            up.send_signal(ending)
        up.communicate(b"services: [", timeout=LIMIT_S)
    assert up.returncode != 0
    wait_for(lambda: not alive(host.pid), "the early host's exit", LIMIT_S)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.any_user
@pytest.mark.parametrize(
    ("line", "in_stopped_project", "in_running_project"),
    [
        ("up -d", True, False),
        ("-f other.yaml up", True, True),
        ("--docker prod up", False, False),
        ("kv get up", False, False),
        ("-f", False, False),
        ("", False, False),
    ],
)
def test_only_commands_that_may_start_a_host_get_an_early_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, in_stopped_project: bool, in_running_project: bool
) -> None:
    monkeypatch.chdir(tmp_path)
    assert may_start_host(line.split()) == in_stopped_project
    (tmp_path / ".swarmtui").mkdir()
    (tmp_path / ".swarmtui" / "host.json").touch()
    assert may_start_host(line.split()) == in_running_project


def test_two_ups_at_once_leave_one_host_even_if_one_has_no_standard_streams(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text("[cluster]\nmanagers = 1\nworkers = 0\n")
    up = command("swarmtui", "up", "-d")
    ups = [subprocess.Popen(argv, cwd=tmp_path) for argv in (up, ["sh", "-c", '"$@" <&- >&- 2>&-', "sh", *up])]
    try:
        assert [one.wait(2 * LIMIT_S) for one in ups] == [0, 0]
        hosts = (parse_host_directory(words) for _, words in command_lines())
        assert list(hosts).count(tmp_path / ".swarmtui") == 1
    finally:
        subprocess.run(command("swarmtui", "down", "--volumes"), cwd=tmp_path, timeout=LIMIT_S, check=True)
