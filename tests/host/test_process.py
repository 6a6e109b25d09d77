"""The host as a real process with dummy nodes: it starts only once, and its nodes never outlive it."""

import os
import shutil
import signal
import sys
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.client.host_exit import wait_for_host_exit
from swarmtui.commands.machine.start_host import HostFailed, ensure_host
from swarmtui.datadir.host_info import HostInfo, running_host, write_info
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.host.leftovers import read_processes
from swarmtui.platforms.listeners import linux_open_files
from swarmtui.wire.host_calls import CutLinks, PowerNode, SetLink, ShutDown
from tests.host.helpers import Machine, alive, dummy_host_command, fresh_host_command, marked
from tests.support.deleting import delete_while_in_use
from tests.support.tiers import linux_only
from tests.support.waiting import FOREVER_S, PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


async def power_cut(machine: Machine, pid: int) -> None:
    os.kill(pid, signal.SIGKILL)
    await until(lambda: running_host(machine.layout.directory) is None, "the host is gone")


def signals_of(pid: int, field: str) -> set[int]:
    """Return the signals in a mask of /proc/PID/status, such as SigBlk."""
    status = Path(f"/proc/{pid}/status").read_text()
    mask = int(status.partition(f"{field}:")[2].split()[0], 16)
    return {number for number in range(1, 65) if mask >> number - 1 & 1}


# ------------------------------------------------------------------------------------------------------ start and end


@pytest.mark.any_user
async def test_up_twice_at_once_starts_one_host(machine: Machine) -> None:
    found: list[HostInfo] = []

    async def up() -> None:
        found.append(await ensure_host(machine.layout.directory, command=dummy_host_command))

    async with trio.open_nursery() as nursery:
        for _ in range(3):
            nursery.start_soon(up)
    assert len(set(found)) == 1
    assert await ensure_host(machine.layout.directory, command=dummy_host_command) == found[0]
    await machine.until_power("running")
    pids = {node.pid for node in (await machine.report()).nodes}
    assert len(pids) == 3


@pytest.mark.any_user
async def test_a_stale_host_json_is_ignored(machine: Machine) -> None:
    own = psutil.Process()
    for stale in (
        HostInfo(2**22 - 7, own.create_time(), "boot", "127.0.0.1:1"),
        HostInfo(own.pid, own.create_time() - 100, "boot", "127.0.0.1:1"),
        HostInfo(own.pid, own.create_time(), "another boot", "127.0.0.1:1"),
    ):
        write_info(machine.layout, stale)
        assert running_host(machine.layout.directory) is None
    machine.layout.host_info.write_text("{")
    assert running_host(machine.layout.directory) is None
    info = await machine.up()
    assert info.pid != own.pid


async def test_a_running_host_is_found_again_when_its_host_json_was_damaged_or_deleted(machine: Machine) -> None:
    info = await machine.up()
    for what, harm in (("damaged", lambda path: path.write_text("{")), ("deleted", lambda path: path.unlink())):
        harm(machine.layout.host_info)
        assert await ensure_host(machine.layout.directory, command=dummy_host_command) == info
        said = f"host.json was {what} and has been restored"
        # Logged just after the file is restored.
        await until(lambda said=said: said in machine.layout.host_log.read_text(), said)


@pytest.mark.any_user
async def test_a_running_host_is_found_after_its_lock_file_is_deleted(machine: Machine) -> None:
    info = await machine.up()
    (machine.layout.directory / LOCK_NAME).unlink()
    assert running_host(machine.layout.directory) is not None
    await machine.command(ShutDown())
    await until(lambda: not alive(info.pid), "the host has ended")


@pytest.mark.any_user
async def test_killing_the_host_kills_its_nodes_and_up_restarts_them(machine: Machine) -> None:
    info = await machine.up()
    await until(lambda: len(marked(machine.manifest.id)) == 6, "two processes of a task on each node")
    pids = [node.pid for node in (await machine.report()).nodes]
    await power_cut(machine, info.pid)
    await until(lambda: not any(alive(pid) for pid in pids), "nodes see the end of their pipe")
    await until(lambda: not marked(machine.manifest.id), "no task outlives its node")
    again = await machine.up()
    assert again.pid != info.pid
    assert all(node.pid not in pids for node in (await machine.report()).nodes)


async def test_a_paused_node_of_a_killed_host_is_replaced_by_the_next_up(machine: Machine) -> None:
    info = await machine.up()
    await machine.command(PowerNode("n1", "pause"))
    pid = (await machine.node("n1")).pid
    await power_cut(machine, info.pid)
    await machine.up()
    assert not alive(pid)
    assert (await machine.node("n1")).power == "running"


@pytest.mark.any_user
async def test_host_and_nodes_killed_together_leave_tasks_that_the_next_up_sweeps(machine: Machine) -> None:
    info = await machine.up()
    await until(lambda: len(marked(machine.manifest.id)) == 6, "two processes of a task on each node")
    strays = [process.pid for process in marked(machine.manifest.id)]
    for pid in [info.pid, *(node.pid for node in (await machine.report()).nodes)]:
        os.kill(pid, signal.SIGKILL)
    await until(lambda: running_host(machine.layout.directory) is None, "the host is gone")
    assert all(alive(pid) for pid in strays)  # a dummy node has no launcher
    await machine.host()
    assert not any(alive(pid) for pid in strays)


async def test_the_host_exits_when_its_directory_is_deleted(machine: Machine) -> None:
    info = await machine.up()
    pids = [node.pid for node in (await machine.report()).nodes]
    delete_while_in_use(machine.layout.directory)
    await until(lambda: not alive(info.pid), "the host has ended")
    await until(lambda: not any(alive(pid) for pid in pids), "so have its nodes")


async def test_renaming_the_directory_shuts_the_host_down_and_up_works_under_the_new_name(machine: Machine) -> None:
    info = await machine.up()
    pids = [node.pid for node in (await machine.report()).nodes]
    old = machine.layout.directory
    new = old.with_name("renamed")
    old.rename(new)
    try:
        again = await ensure_host(new, command=dummy_host_command)
        assert again.pid != info.pid
        assert not any(alive(pid) for pid in (info.pid, *pids))
        log = (new / "host.log").read_text()
        assert f"the directory was renamed to {new}" in log
        assert "every node has stopped" in log
    finally:
        new.rename(old)


@pytest.mark.any_user
async def test_shut_down_stops_everything_and_up_starts_it_again(machine: Machine) -> None:
    grace = machine.layout.directory / "grace"
    grace.write_text(str(FOREVER_S))
    info = await machine.up()
    pids = [node.pid for node in (await machine.report()).nodes]
    await machine.command(PowerNode("n2", "pause"))
    await machine.command(CutLinks((("n1",),)))
    assert await machine.command(ShutDown()) == "test is down"
    grace.unlink()
    assert machine.recorded("n2", "asked.json"), "the paused node was resumed and asked to stop"
    assert not any(alive(pid) for pid in pids)
    assert await wait_for_host_exit(machine.layout.directory, PATIENCE_S)
    await until(lambda: not alive(info.pid), "the host has ended")
    assert not machine.layout.host_info.exists()
    await machine.up()
    assert (await machine.report()).faults == ()


async def test_sigterm_shuts_the_cluster_down(machine: Machine) -> None:
    machine.forks_hosts = False
    info = await machine.up()
    pids = [node.pid for node in (await machine.report()).nodes]
    os.kill(info.pid, signal.SIGTERM)
    await until(lambda: not alive(info.pid), "the host has ended")
    assert not any(alive(pid) for pid in pids)
    assert "SIGTERM received" in machine.layout.host_log.read_text()


@linux_only("/proc")
async def test_the_host_resets_inherited_ignored_and_blocked_signals(machine: Machine) -> None:
    """`up &` in a script ignores SIGINT and SIGQUIT."""
    machine.forks_hosts = False
    before = signal.signal(signal.SIGQUIT, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    try:
        info = await machine.up()
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
        signal.signal(signal.SIGQUIT, before)
    for pid in (info.pid, *(node.pid for node in (await machine.report()).nodes)):
        assert not signals_of(pid, "SigBlk") & {signal.SIGTERM}
        assert not signals_of(pid, "SigIgn") & {signal.SIGQUIT}


@pytest.mark.any_user
async def test_starting_a_host_without_a_cluster_fails(machine: Machine) -> None:
    with pytest.raises(HostFailed, match="there is no cluster"):
        await ensure_host(machine.layout.directory / "absent")


async def test_a_host_that_cannot_read_its_cluster_says_why(machine: Machine) -> None:
    machine.layout.manifest.write_text("{}")
    for birth in machine.layout.nodes.glob("*/node.json"):  # otherwise cluster.json is rebuilt from these files
        birth.unlink()
    with pytest.raises(HostFailed) as failed:
        await ensure_host(machine.layout.directory, command=dummy_host_command)
    said = str(failed.value)
    assert said.startswith(f"{machine.layout.manifest} cannot be read: "), (
        "the time of the log's line is nobody's business"
    )
    assert "restore it from a copy" in said


@linux_only("/proc")
async def test_nodes_inherit_no_pipe_or_socket_of_the_host(machine: Machine) -> None:
    machine.forks_hosts = False
    info = await machine.up()
    written = {pipe for pipe in linux_open_files(info.pid) if pipe.startswith(("pipe:", "socket:"))}
    for node in (await machine.report()).nodes:
        held = linux_open_files(node.pid)
        stdin = os.readlink(f"/proc/{node.pid}/fd/0")
        assert not (set(held) - {stdin}) & written


async def test_stop_is_graceful_and_kill_interrupts_a_hanging_stop(machine: Machine) -> None:
    machine.behave("n2", "deaf")
    await machine.up()
    await machine.command(PowerNode("n1", "stop"))
    assert (await machine.node("n1")).power == "stopped"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(machine.command, PowerNode("n2", "stop"))
        await until(lambda: machine.recorded("n2", "asked.json"), "n2 is asked to stop")
        await machine.command(PowerNode("n2", "kill"))  # a kill does not wait for the grace period
    assert (await machine.node("n2")).power == "killed"


@pytest.mark.any_user
async def test_a_node_that_refuses_or_crashes_says_why(machine: Machine) -> None:
    machine.behave("n1", "refuse")
    machine.behave("n3", "crash")
    await machine.host()
    await machine.until_power("refused", "n1")
    await machine.until_power("exited", "n3")
    why = (await machine.node("n1")).text
    assert why.startswith("damaged log: segment 3 at byte 17; ")
    assert why.endswith("do it"), "what to do was cut off"
    assert (await machine.node("n3")).text == "exit status 1: out of order"


@pytest.mark.any_user
async def test_a_manager_with_a_lost_directory_is_refused_and_the_others_start(machine: Machine) -> None:
    shutil.rmtree(machine.layout.node("n1").directory)
    shutil.rmtree(machine.layout.node("n3").directory)
    await machine.host()
    await machine.until_power("running", "n2", "n3")
    n1 = await machine.node("n1")
    assert n1.power == "refused"
    assert "remove" in n1.text or "node rm" in n1.text
    assert "never recreated" in await machine.refused(PowerNode("n1", "start"))


async def test_link_faults_survive_a_power_cut_and_power_faults_do_not(machine: Machine) -> None:
    info = await machine.up()
    await machine.command(SetLink("n1", "n2", cut=True, one_way=True))
    await machine.command(PowerNode("n3", "kill"))
    await power_cut(machine, info.pid)
    await machine.up()
    assert [fault.text for fault in (await machine.report()).faults] == ["cut n1 n2 --one-way"]
    assert machine.recorded("n1", "handover.json")["faults"][0]["cut_out"] is True
    assert machine.recorded("n2", "handover.json")["faults"][0]["cut_in"] is True


# ----------------------------------------------------------------------------------------------- forked and fresh nodes


@pytest.mark.any_user
@linux_only("the fork server")
async def test_forked_nodes_have_their_own_title_and_process_group(machine: Machine) -> None:
    await machine.up()
    for node in (await machine.report()).nodes:
        process = psutil.Process(node.pid)
        directory = machine.layout.node(node.name).directory
        assert " ".join(process.cmdline()) == f"{sys.executable} -m tests.host.dummy_node {directory}"
        assert os.getpgid(node.pid) == node.pid


@linux_only("the fork server")
async def test_nodes_outlive_the_fork_server_and_restart_as_fresh_interpreters(machine: Machine) -> None:
    info = await machine.up()
    pids = {node.name: node.pid for node in (await machine.report()).nodes}
    fork_server = psutil.Process(pids["n1"]).parent()
    assert fork_server is not None
    assert fork_server.ppid() == info.pid
    fork_server.kill()
    await until(lambda: not alive(fork_server.pid), "the fork server is dead")
    assert {node.name: node.pid for node in (await machine.report()).nodes} == pids
    os.kill(pids["n2"], signal.SIGKILL)
    await machine.until_power("exited", "n2")
    assert (await machine.node("n2")).text == "unknown exit status"
    await machine.command(PowerNode("n1", "restart"))
    await machine.command(PowerNode("n2", "start"))
    await machine.until_power("running")
    assert psutil.Process((await machine.node("n1")).pid).ppid() == info.pid


async def test_without_a_fork_server_nodes_are_fresh_interpreters(machine: Machine) -> None:
    machine.behave("n3", "crash")
    info = await ensure_host(machine.layout.directory, command=fresh_host_command)
    await machine.until_power("exited", "n3")
    assert (await machine.node("n3")).text == "exit status 1: out of order"
    await machine.until_power("running", "n1", "n2")
    pid = (await machine.node("n1")).pid
    assert psutil.Process(pid).ppid() == info.pid
    await machine.command(PowerNode("n1", "kill"))
    assert not alive(pid)
    await power_cut(machine, info.pid)
    pid = (read_processes(machine.layout)[machine.manifest.nodes[1].id]).pid
    await until(lambda: not alive(pid), "the others see the end of their pipe")
