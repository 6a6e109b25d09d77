"""The portable implementations, compared with the Linux ones and with the refusals that macOS is known for."""

import errno
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest

from swarmtui.agent.launcher import trees as launcher_trees
from swarmtui.inspection import port_lookup
from swarmtui.platforms import files, portable, ports, procfs
from swarmtui.platforms.process_table import Process, ProcessTable
from tests.support.ports import free_port


@pytest.fixture
def server() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", free_port())) as listener:
        yield listener


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_psutil_and_procfs_agree() -> None:
    with subprocess.Popen(["/bin/sleep", "60"], env={"AB": "no", "B": "é x=y"}, process_group=0) as child:
        try:
            child.send_signal(signal.SIGSTOP)
            os.waitpid(child.pid, os.WUNTRACED)
            for system in (procfs, portable):
                row = system.read_process(child.pid)
                assert (row.parent, row.group, row.session) == (os.getpid(), child.pid, os.getsid(0))
                assert (row.threads, row.zombie) == (1, False)
                assert row.start >= system.read_process(os.getpid()).start > 0
                assert [system.read_variable(child.pid, name) for name in "AB"] == ["", "é x=y"]
                assert system.is_same_user(child.pid)
        finally:
            child.kill()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert all(system.read_process(child.pid).zombie for system in (procfs, portable))
    assert procfs.read_process(child.pid) is portable.read_process(child.pid) is None


def test_a_process_is_listed_although_its_usage_is_denied(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(psutil.Process, "cpu_times", Mock(side_effect=psutil.AccessDenied))
    assert portable.read_process(os.getpid()).parent == os.getppid()


def test_without_a_subreaper_an_orphan_needs_the_tasks_session_or_mark(monkeypatch: pytest.MonkeyPatch) -> None:
    rows = [  # pid, parent, session, mark
        (50, 1, 50, ""),  # the launcher
        (60, 50, 60, "c/n/t"),
        (61, 1, 60, ""),
        (62, 1, 62, "c/n/t"),
        (63, 62, 62, ""),
        (70, 1, 70, "other/n/t"),
        (71, 70, 70, "other/n/t"),
        (80, 1, 80, ""),
    ]
    table = ProcessTable({pid: Process(pid, parent, session, session, pid, False) for pid, parent, session, _ in rows})
    monkeypatch.setattr(launcher_trees, "ADOPTS_ORPHANS", False)
    monkeypatch.setattr(launcher_trees, "os", SimpleNamespace(getpid=lambda: 50))
    monkeypatch.setattr(launcher_trees, "read_mark", {row[0]: row[3] for row in rows}.get)
    found = launcher_trees.task_processes(launcher_trees.RootProcess(60, "c/n/t", 60), [], 50, table)
    assert sorted(process.pid for process in found) == [60, 61, 62, 63]


def test_macos_finds_a_listener_without_binding(server: socket.socket, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "sys", SimpleNamespace(platform="darwin"))
    address = server.getsockname()
    with pytest.raises(OSError, match="in use"):
        ports.check_before_bind(*address)
    server.close()
    ports.check_before_bind(*address)


@pytest.mark.slow
def test_a_ports_holder_is_named_without_root(server: socket.socket, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(psutil, "net_connections", Mock(side_effect=psutil.AccessDenied))
    assert f"process {os.getpid()}," in port_lookup.find_port_holder(server.getsockname()[1]).describe()


def test_the_port_of_airplay_gets_a_hint(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(port_lookup, "IS_MACOS", True)
    monkeypatch.setattr(port_lookup, "find_listener", lambda *_: SimpleNamespace(pid=7, name=lambda: "ControlCenter"))
    assert "AirPlay Receiver" in port_lookup.find_port_holder(5000).describe()


def test_fsync_is_used_only_where_a_full_sync_is_unsupported(monkeypatch: pytest.MonkeyPatch) -> None:
    errors = [None, OSError(errno.EIO, "broken disk"), OSError(errno.ENOTSUP, "network share")]
    monkeypatch.setattr(files, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(files, "fcntl", SimpleNamespace(F_FULLFSYNC=51, fcntl=Mock(side_effect=errors)))
    monkeypatch.setattr(files, "os", system := Mock())
    files.sync(7)
    with pytest.raises(OSError, match="broken disk"):
        files.sync(7)
    files.sync(8)
    system.fsync.assert_called_once_with(8)


def test_start_ticks_stay_the_same_when_the_clock_is_set(monkeypatch: pytest.MonkeyPatch) -> None:
    before, create_time = portable.start_ticks(os.getpid()), psutil.Process.create_time
    monkeypatch.setattr(psutil.Process, "create_time", lambda process: create_time(process) + 3600)
    assert portable.start_ticks(os.getpid()) == before != 0
