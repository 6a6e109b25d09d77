"""The host survives running out of processes, threads, descriptors or disk space."""

import errno
import itertools
import json
import os
import socket
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
import trio
import trio.testing

from swarmtui.datadir.layout import NodeLayout
from swarmtui.host import log as log_module
from swarmtui.host import node_run, supervisor
from swarmtui.host.events import EventRing
from swarmtui.host.forking import fork_server
from swarmtui.host.forking.early_nodes import EarlyNodes
from swarmtui.host.forking.spawning import ForkServer, NodeProcess, interpreter_spawner
from swarmtui.host.log import HostLog, trim_node_log
from swarmtui.host.retries import retry_with_backoff
from swarmtui.host.supervisor import RESTART_DELAYS_S, NodeSupervisor, PowerRefused
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.storage.errors import DISK_FAILED_STATUS
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import SetLinkFaults
from tests.support.tiers import linux_only
from tests.support.waiting import PATIENCE_S, until


def texts(events: EventRing) -> list[str]:
    return [event.text for event in events._events]


# ------------------------------------------------------------------------------------------------------ background work


async def test_failing_work_is_reported_and_retried_with_backoff(autojump_clock: trio.testing.MockClock) -> None:
    events, begun = EventRing(), []

    async def work() -> None:
        begun.append(trio.current_time())
        if len(begun) < 4:
            async with trio.open_nursery():
                raise OSError(errno.EMFILE, "Too many open files")

    await retry_with_backoff("forwarding", work, events)
    assert [after - before for before, after in itertools.pairwise(begun)] == [0.25, 0.5, 1.0]
    assert texts(events)[0] == "forwarding failed, retrying in 0.25 s: Too many open files"


async def test_cancelled_work_is_not_retried(autojump_clock: trio.testing.MockClock) -> None:
    events = EventRing()
    with trio.move_on_after(5) as scope:
        await retry_with_backoff("waiting", trio.sleep_forever, events)
    assert scope.cancelled_caught
    assert texts(events) == []


# ----------------------------------------------------------------------------------------------------------- processes


@linux_only("the fork server")
async def test_a_failed_fork_raises_and_leaks_no_descriptor(
    tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse() -> int:
        raise OSError(errno.EAGAIN, os.strerror(errno.EAGAIN))

    monkeypatch.setattr(os, "fork", refuse)
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    host, server = ForkServer(ours), fork_server._ForkServer(theirs, lambda arguments: 0, "node")
    nursery.start_soon(host.run)
    before = len(os.listdir("/dev/fd"))
    for _ in range(3):
        async with trio.open_nursery() as asking:
            asking.start_soon(refused, host, tmp_path)
            await trio.testing.wait_all_tasks_blocked()
            assert server._handle_request()
    assert len(os.listdir("/dev/fd")) == before
    nursery.cancel_scope.cancel()


async def refused(host: ForkServer, directory: Path) -> None:
    with pytest.raises(OSError, match="temporarily unavailable"):
        await host.spawn(directory, 2)


@linux_only("the fork server")
async def test_a_node_that_ends_at_once_is_not_reaped_before_it_is_waited_for(
    tmp_path: Path, nursery: trio.Nursery
) -> None:
    """Otherwise the host could not identify the process, and its exit status would be lost."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    host = ForkServer(ours)
    nursery.start_soon(host.run)
    with trio.socket.from_stdlib_socket(theirs) as server:

        async def fork() -> None:
            asked = json.loads(await server.recv(4096))
            await server.send(json.dumps({"number": asked["number"], "forked": os.getpid()}).encode())

        nursery.start_soon(fork)
        node = await host.spawn(tmp_path, 2)
        assert not server.is_readable()
        nursery.start_soon(node.wait)
        assert json.loads(await server.recv(4096)) == {"seen": node.pid}
    nursery.cancel_scope.cancel()


async def test_the_end_of_a_node_is_noticed_without_pidfds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    program = "import sys; sys.stdin.read(); sys.exit(7)"
    process = await interpreter_spawner(lambda directory: [sys.executable, "-c", program], EarlyNodes())(tmp_path, 2)
    await process.pipe.aclose()
    with trio.fail_after(PATIENCE_S):
        assert await process.wait() == 7


# --------------------------------------------------------------------------------------------------- supervising a node


class NoCalls:
    """A NodeCalls that fails the test if it is used."""

    async def stop_node(self, node: object, call: object, timeout_s: float) -> None:
        raise AssertionError


def make_supervisor(
    directory: Path,
    events: EventRing,
    spawn: Callable[[Path, int], Awaitable[NodeProcess]],
    check: Callable[[NodeEntry], str] = lambda node: "",
) -> NodeSupervisor:
    node = NodeEntry(id="id1", name="n1", address="127.0.0.1:1", role=NodeRole.WORKER)
    return NodeSupervisor(
        node,
        NodeLayout(directory),
        spawn=spawn,
        check=check,
        files_lock=trio.Lock(),
        find_marked=lambda node_id: [],
        calls=NoCalls(),
        events=events,
        startup_faults=lambda node_id: SetLinkFaults(()),
        changed=lambda supervisor: None,
    )


async def test_a_node_with_an_unreadable_directory_is_refused(tmp_path: Path, nursery: trio.Nursery) -> None:
    def check(node: NodeEntry) -> str:
        raise PermissionError(errno.EACCES, "Permission denied", "/nodes/n1/raft")

    events = EventRing()
    node = make_supervisor(tmp_path, events, interpreter_spawner(lambda directory: ["true"], EarlyNodes()), check)
    await nursery.start(node.run)
    with pytest.raises(PowerRefused, match=r"n1 is refused: /nodes/n1/raft: Permission denied; fix that, then: "):
        await node.start()
    assert node.power is Power.REFUSED
    nursery.cancel_scope.cancel()


async def test_a_spawn_is_retried_after_a_transient_error(
    tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_run, "SPAWN_RETRY_DELAYS_S", (0.0, 0.0))
    real, asked = interpreter_spawner(lambda directory: ["sleep", "600"], EarlyNodes()), []

    async def spawn(directory: Path, log: int) -> NodeProcess:
        asked.append(log)
        if len(asked) < 3:
            raise BlockingIOError(errno.EAGAIN, "Resource temporarily unavailable")
        return await real(directory, log)

    node = make_supervisor(tmp_path, EventRing(), spawn)
    await nursery.start(node.run)
    await node.start()
    assert node.power is Power.RUNNING
    assert len(asked) == 3
    nursery.cancel_scope.cancel()


async def test_a_node_whose_disk_fails_is_started_again_a_few_times(
    tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(supervisor, "RESTART_DELAYS_S", (0.0,) * len(RESTART_DELAYS_S))
    monkeypatch.setattr(supervisor, "SWEEP_DELAY_S", 0.0)
    events = EventRing()
    lives: list[Path] = []
    real = interpreter_spawner(
        lambda directory: ["sh", "-c", f"echo the disk is gone; exit {DISK_FAILED_STATUS}"], EarlyNodes()
    )

    async def spawn(directory: Path, log: int) -> NodeProcess:
        lives.append(directory)
        return await real(directory, log)

    node = make_supervisor(tmp_path, events, spawn)
    await nursery.start(node.run)
    await node.start()
    last = f"n1 stays down: its disk failed {len(RESTART_DELAYS_S) + 1} times; fix it, then: swarmtui start n1"
    await until(lambda: last in texts(events), timeout_s=20)
    assert len(lives) == len(RESTART_DELAYS_S) + 1
    assert node.power is Power.EXITED
    nursery.cancel_scope.cancel()


async def test_an_unnamed_signal_is_reported_by_its_number(tmp_path: Path, nursery: trio.Nursery) -> None:
    node = make_supervisor(
        tmp_path, EventRing(), interpreter_spawner(lambda directory: ["sh", "-c", "kill -40 $$"], EarlyNodes())
    )
    await nursery.start(node.run)
    await node.start()
    await until(lambda: not node.has_process)
    assert node.report().text == "killed by signal 40"
    nursery.cancel_scope.cancel()


# --------------------------------------------------------------------------------------------------------- housekeeping


def test_the_log_escapes_file_names_that_are_not_utf_8(capfd: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    HostLog(tmp_path / "host.log").write(f"cannot read {os.fsdecode(bytes([0xFF]))}")
    assert capfd.readouterr().err.endswith("cannot read \\udcff\n")


def test_an_oversized_log_is_emptied_and_its_tail_is_saved(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(log_module, "NODE_LOG_BYTES_MAX", 10)
    monkeypatch.setattr(log_module, "CHUNK_BYTES", 5)
    log = tmp_path / "node.log"
    assert trim_node_log(log) == ""
    log.write_text("short")
    assert trim_node_log(log) == ""
    assert log.read_text() == "short"
    log.write_text("a log that is longer")
    assert trim_node_log(log) == ""
    assert log.read_text() == ""
    assert (tmp_path / "node.log.1").read_text() == " is longer"


def test_an_oversized_log_is_emptied_even_if_its_tail_cannot_be_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log_module, "NODE_LOG_BYTES_MAX", 10)
    log = tmp_path / "node.log"
    log.write_text("a log that is longer")
    (tmp_path / "node.log.1").mkdir()
    assert trim_node_log(log) == ""
    assert log.read_text() == ""
