"""Resuming a node does not resume a task that was paused by itself."""

import os
import signal
import subprocess
from collections.abc import Iterator

import psutil
import pytest

from swarmtui.host import processes
from tests.support.waiting import until


@pytest.fixture
def node() -> Iterator[psutil.Process]:
    """A shell with two children stands in for a node and its tasks."""
    script = "sleep 100 & sleep 100 & echo started; wait"
    with subprocess.Popen(["sh", "-c", script], stdout=subprocess.PIPE, start_new_session=True) as shell:
        shell.stdout.readline()
        yield psutil.Process(shell.pid)
        os.killpg(shell.pid, signal.SIGKILL)


async def test_a_task_that_was_paused_before_its_node_stays_paused(node: psutil.Process) -> None:
    paused, other = node.children()
    paused.suspend()
    await until(lambda: paused.status() == psutil.STATUS_STOPPED)
    keep = processes.paused_alone(node)
    await processes.freeze(node, list)
    await until(lambda: other.status() == psutil.STATUS_STOPPED)
    await processes.thaw(node, list, keep)
    await until(lambda: other.status() == psutil.STATUS_SLEEPING)
    assert (keep, paused.status()) == ([paused], psutil.STATUS_STOPPED)
