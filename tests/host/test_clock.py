"""Process identities and fault durations survive a change of the clock, and the lock identifies a directory's host."""

import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import attrs
import psutil
import pytest
import trio.lowlevel

from swarmtui.datadir import process_identity as identity
from swarmtui.datadir.host_info import HostInfo, is_locked, lock_inode, running_host, write_info
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.process_identity import ProcessName, start_ticks
from swarmtui.host.faults import FaultTable
from swarmtui.host.leftovers import read_processes, write_processes
from swarmtui.objects.faults.fault_kinds import FaultKind
from tests.host.helpers import Machine, alive
from tests.support.waiting import until

HOUR_S = 3600.0


def own_name() -> ProcessName:
    name = ProcessName.of(os.getpid())
    assert name is not None
    return name


@pytest.fixture
def clock_set(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shift psutil's process start times as if the clock had been set forward by an hour."""
    true = psutil.Process.create_time
    monkeypatch.setattr(psutil.Process, "create_time", lambda process: true(process) + HOUR_S)


# ------------------------------------------------------------------------------------------------------------ processes


def test_a_process_is_found_after_the_clock_is_set(clock_set: None) -> None:
    own = attrs.evolve(own_name(), start_time=0.0)
    found = own.find()
    assert found is not None
    assert found.pid == os.getpid()
    assert attrs.evolve(own, start_ticks=own.start_ticks - 1).find() is None


@pytest.fixture
def served(tmp_path: Path) -> Iterator[tuple[Layout, psutil.Popen]]:
    """A directory, and a process that names it in its command line, as a host and its nodes do."""
    layout = Layout(tmp_path / ".swarmtui")
    layout.directory.mkdir()
    program = [sys.executable, "-c", "import time; print(flush=True); time.sleep(600)", str(layout.directory)]
    with psutil.Popen(program, stdout=subprocess.PIPE) as process:
        process.stdout.readline()  # Popen returns before the kernel shows the command line
        yield layout, process
        process.kill()


def test_files_without_start_ticks_still_identify_their_processes(
    served: tuple[Layout, psutil.Popen], clock_set: None
) -> None:
    layout, process = served
    old = {"pid": process.pid, "start_time": process.create_time() - HOUR_S, "boot_id": identity.boot_id()}
    layout.host_info.write_text(json.dumps(old | {"address": "127.0.0.1:1"}))
    layout.processes.write_text(json.dumps({"node": old}))
    lock = os.open(layout.directory / LOCK_NAME, os.O_CREAT | os.O_RDWR)
    fcntl.flock(lock, fcntl.LOCK_EX)
    try:
        info = running_host(layout.directory)
        assert info is not None
        assert (info.pid, info.start_ticks) == (process.pid, start_ticks(process.pid))
        assert read_processes(layout)["node"].find() is not None
    finally:
        os.close(lock)
    assert running_host(layout.directory) is None, "nobody holds it"


def test_a_reused_pid_does_not_match_a_file_without_start_ticks(tmp_path: Path) -> None:
    layout = Layout(tmp_path)
    old = {"pid": os.getpid(), "start_time": 1.0, "boot_id": identity.boot_id()}
    layout.processes.write_text(json.dumps({"node": old}))
    assert read_processes(layout)["node"].find() is None


def test_processes_are_written_and_read(tmp_path: Path) -> None:
    write_processes(Layout(tmp_path), {"node": own_name()})
    assert read_processes(Layout(tmp_path)) == {"node": own_name()}


# --------------------------------------------------------------------------------------------------- the directory lock


def test_a_copy_of_a_locked_directory_has_no_running_host(tmp_path: Path) -> None:
    original, copy = Layout(tmp_path / "original"), Layout(tmp_path / "copy")
    original.directory.mkdir()
    assert not is_locked(original.directory)
    lock = os.open(original.directory / LOCK_NAME, os.O_CREAT | os.O_RDWR)
    assert not is_locked(original.directory)
    fcntl.flock(lock, fcntl.LOCK_EX)
    try:
        info = HostInfo.for_process("127.0.0.1:1", own_name(), lock_inode(original.directory))
        write_info(original, info)
        shutil.copytree(original.directory, copy.directory)
        assert is_locked(original.directory)
        assert running_host(original.directory) == info
        assert not is_locked(copy.directory)
        assert running_host(copy.directory) is None
    finally:
        os.close(lock)


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.cluster
async def test_a_host_whose_lock_was_deleted_takes_it_again(machine: Machine) -> None:
    await machine.up()
    (machine.layout.directory / LOCK_NAME).unlink()
    await until(lambda: is_locked(machine.layout.directory), "it is held again")
    await until(lambda: running_host(machine.layout.directory) is not None, "host.json says so")
    machine.layout.manifest.unlink()
    await until(machine.layout.manifest.exists, "cluster.json is written again")


@pytest.mark.slow
@pytest.mark.cluster
async def test_the_sweep_spares_the_tasks_of_a_restarted_node(machine: Machine) -> None:
    """The sweep for leftovers runs a second after a node exits, when its successor has already started tasks."""
    await machine.up()
    node = await machine.node("n1")
    await until(lambda: len(machine.tasks("n1")) == 2, "the task and its child")
    before = [process.pid for process in machine.tasks("n1")]
    os.kill(node.pid, signal.SIGKILL)  # a dummy node has no launcher, so its tasks survive
    await machine.until_power("exited", "n1")
    await machine.start("n1")
    await until(lambda: len({p.pid for p in machine.tasks("n1")} - set(before)) == 2, "the next has tasks")
    after = {process.pid for process in machine.tasks("n1")} - set(before)
    await until(lambda: not any(alive(pid) for pid in before), "what was left over is swept")
    await trio.lowlevel.checkpoint()
    assert all(alive(pid) for pid in after)


# --------------------------------------------------------------------------------------------------------------- faults


def test_a_fault_keeps_its_remaining_time_when_the_clock_is_set() -> None:
    table = FaultTable(("n1", "n2")).add_power_fault(FaultKind.KILL, "n1", 1000.0, 30.0).shift_times(-HOUR_S)
    assert table.next_expiry == 1030.0 - HOUR_S
