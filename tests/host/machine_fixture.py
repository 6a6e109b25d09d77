"""A fixture that creates a cluster, and kills its host and nodes when the test ends."""

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.layout import Layout
from swarmtui.host.leftovers import read_processes
from swarmtui.host.provision.create import create_cluster
from tests.host.helpers import Machine, marked, small_file

ENDING_S = 5.0  # how long to wait for a killed process


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    """A cluster of two managers and a worker for one test, not yet started."""
    yield from machine_in(tmp_path)


def machine_in(base: Path) -> Iterator[Machine]:
    manifest = create_cluster(small_file(2, 1), base)
    layout = Layout(base / ".swarmtui")
    yield Machine(layout, manifest)
    info = running_host(layout.directory)
    if info is not None:
        os.kill(info.pid, signal.SIGKILL)
    for name in read_processes(layout).values():
        process = name.find()
        if process is not None:
            with contextlib.suppress(psutil.NoSuchProcess):  # it may have ended with its host
                process.kill()
    _end_all_in(base)
    while left := marked(manifest.id):  # a process may have forked since the last search
        for process in left:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        psutil.wait_procs(left, timeout=ENDING_S)


def _end_all_in(base: Path) -> None:
    """Kill all processes of this directory, including an unrecorded host that lost a race to start."""
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):
            if any(word.startswith(f"{base}/") for word in process.cmdline()):
                process.kill()
