"""Errors that only macOS or Windows produce, simulated."""

import errno
import os
import re
import socket
import subprocess
import sys
from unittest.mock import Mock

import psutil
import pytest
import trio

from swarmtui.agent.processes.listeners import TaskListeners
from swarmtui.agent.task import sweep
from swarmtui.commands.interactive import local_terminal
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host import processes
from swarmtui.inspection.port_lookup import find_port_holder
from swarmtui.paths import PACKAGE_PARENT
from swarmtui.platforms import portable

QUERIES = ("environ", "cmdline", "status", "uids", "create_time", "children", "net_connections", "send_signal", "kill")


@pytest.mark.slow
@pytest.mark.parametrize("error", [SystemError, RuntimeError, PermissionError])
def test_a_process_that_psutil_cannot_read_is_passed_over(error: type[Exception], monkeypatch, tmp_path) -> None:
    process, name = psutil.Process(), ProcessName.of(os.getpid())
    for query in QUERIES:
        monkeypatch.setattr(psutil.Process, query, Mock(side_effect=error))
    monkeypatch.setattr(psutil, "net_connections", Mock(side_effect=error))
    monkeypatch.setattr(psutil, "pids", lambda: [process.pid])  # on Linux, each process costs a scan of all sockets

    assert portable.read_variable(process.pid, "PATH") == ""
    assert portable.read_process(process.pid) is None
    assert not portable.is_same_user(process.pid)
    assert name.find() is None
    assert processes.descendants(process) == processes.children(process) == []
    assert not processes.is_alive(process)
    sweep._kill([process])
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        holder = find_port_holder(port)
        assert (holder.pid, holder.cluster) == (0, None)
        assert TaskListeners(process.pid, "").find(port), "a task that cannot be examined is assumed to listen"


def test_no_module_catches_only_psutils_own_errors() -> None:
    narrow = re.compile(r"(except|suppress).*psutil\.Error")
    assert not [path.name for path in PACKAGE_PARENT.glob("swarmtui/**/*.py") if narrow.search(path.read_text())]


async def test_attach_reads_input_that_kqueue_cannot_wait_for(monkeypatch, tmp_path) -> None:
    (tmp_path / "input").write_text("typed")
    monkeypatch.setattr(trio.lowlevel, "wait_readable", Mock(side_effect=OSError(errno.EINVAL, "Invalid argument")))
    with (tmp_path / "input").open() as file:
        monkeypatch.setattr(local_terminal, "STANDARD_INPUT", file.fileno())
        assert [await local_terminal.read_input(), await local_terminal.read_input()] == [b"typed", b""]


@pytest.mark.parametrize(
    "use", ["runpy.run_module('swarmtui', run_name='__main__')", "import swarmtui; swarmtui.connect"]
)
def test_windows_is_pointed_to_wsl(use: str) -> None:
    program = f"import runpy, sys; sys.platform = 'win32'; sys.modules['fcntl'] = None; {use}"
    done = subprocess.run([sys.executable, "-c", program, "status"], cwd=PACKAGE_PARENT, capture_output=True, text=True)
    assert done.returncode == 1
    assert "WSL 2" in done.stderr.splitlines()[-1]
    assert "runpy" not in use or len(done.stderr.splitlines()) == 1
