"""`down` finds a cluster's processes whatever state its host is in."""

import os
import signal
import subprocess

import pytest
import trio

from swarmtui.client.host_exit import wait_for_host_exit
from swarmtui.commands.machine.force_down import clean_up_after_host, signal_shutdown, wake_host
from swarmtui.commands.machine.start_host import HostFailed
from swarmtui.datadir.host_info import is_locked, running_host
from swarmtui.wire.host_calls import PowerNode, ShutDown
from tests.host.helpers import Machine, alive, dummy_host_command, marked
from tests.support.waiting import PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


@pytest.mark.any_user
async def test_a_suspended_host_is_resumed_and_shut_down(machine: Machine) -> None:
    info = await machine.up()
    os.kill(info.pid, signal.SIGSTOP)
    assert await wake_host(machine.layout.directory) == info
    assert await machine.command(ShutDown()) == "test is down"
    assert await wait_for_host_exit(machine.layout.directory, PATIENCE_S)
    assert await wake_host(machine.layout.directory) is None
    assert await clean_up_after_host(machine.layout.directory, machine.manifest.id) == []


async def test_a_host_that_is_starting_or_lost_its_host_json_is_awaited(machine: Machine) -> None:
    directory = machine.layout.directory
    with subprocess.Popen(dummy_host_command(directory), start_new_session=True, cwd="/") as host:  # noqa: ASYNC220
        await until(lambda: is_locked(directory), "it holds the directory")
        assert running_host(directory) is None
        info = await wake_host(directory)
        assert info is not None
        assert info.pid == host.pid
        machine.layout.host_info.unlink()
        assert await wake_host(directory) == info
        signal_shutdown(info)
        await until(lambda: host.poll() is not None, "it shuts down")
    assert not marked(machine.manifest.id)


@pytest.mark.any_user
async def test_processes_left_by_a_dead_host_are_killed(machine: Machine) -> None:
    info = await machine.up()
    await machine.command(PowerNode("n1", "pause"))
    pids = [node.pid for node in (await machine.report()).nodes]
    directory = machine.layout.directory
    with pytest.raises(HostFailed, match="is still starting"):
        await clean_up_after_host(directory, machine.manifest.id)
    os.kill(info.pid, signal.SIGKILL)
    await until(lambda: not is_locked(directory), "the host is dead")
    assert await wake_host(directory) is None
    # The nodes may end their tasks by themselves, so add one that certainly remains.
    environment = {**os.environ, "SWARMTUI_TASK": f"{machine.manifest.id}/node/task"}
    leftover = await trio.lowlevel.open_process(["sleep", "600"], env=environment)
    with trio.fail_after(PATIENCE_S):
        await until(lambda: leftover.pid in [process.pid for process in marked(machine.manifest.id)], "it has its mark")
        descriptions = await clean_up_after_host(directory, machine.manifest.id)
        assert await leftover.wait() == -signal.SIGKILL
    assert f"killing task process {leftover.pid}, left over from the last run" in descriptions
    assert not any(alive(pid) for pid in pids)
    assert not marked(machine.manifest.id)
