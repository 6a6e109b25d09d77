"""The host's search for wrong connections, with real processes as callers and as the port's holder."""

import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import attrs
import pytest
import trio
import trio.testing

from swarmtui.agent.task.sweep import MARK, mark_for
from swarmtui.datadir.markers.given.file import set_given
from swarmtui.datadir.markers.moved_ports import write_port_table
from swarmtui.datadir.port_watchers import find_watchers, watchers_root
from swarmtui.host.events import EventRing
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.own_ports import OwnPortRecord
from swarmtui.host.ports.wrong_server import watch
from swarmtui.host.ports.wrong_server.watch import WrongServerWatch
from swarmtui.inspection import connection_scan as scan
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.own_ports import DeclaredPort
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.platforms import IS_LINUX, sock_diag
from swarmtui.wire.host_calls import DeclarePorts
from tests.host.published import named, published_service
from tests.support.ports import free_port
from tests.support.waiting import until

CLUSTER_ID = "second"
NEW_PORT = 14231
HOLDER = "server = socket.create_server((host, port)); print(flush=True); sys.stdin.read()"
POOL = "db = socket.create_connection((host, port)); print(flush=True); sys.stdin.read()"
MIGRATION = "db = socket.create_connection((host, port)); db.shutdown(socket.SHUT_WR); db.recv(1); print(flush=True)"
only_linux = pytest.mark.skipif(not IS_LINUX, reason="only Linux identifies a caller quickly")


class Checkout:
    """A cluster with the service `db`, whose port in the file is `port`, and the task `web.1`."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self.directory = directory
        self.port = free_port()
        self.view = ManagerView()
        self.view.services["db"] = Service(id="db", spec=ServiceSpec("db", labels={FILE_LABEL: "digest"}))
        self.taken: list[tuple[int, str]] = []
        self.event_texts: list[str] = []
        events = EventRing(on_event=lambda event: self.event_texts.append(event.text))
        self.own_ports = OwnPortRecord(directory, lambda write: write())
        self.watch = WrongServerWatch(
            directory, CLUSTER_ID, lambda: self.view, set, lambda: self.taken, self.own_ports, events
        )
        self._stack = stack
        self.add_task("first")

    def add_task(self, id: str, state: TaskState = TaskState.RUNNING) -> None:
        fields = {"service_id": "web", "service_name": "web", "slot": 1, "node_id": "n1"}
        self.view.tasks[id] = Task(id=id, status=TaskStatus(state), spec_version=len(self.view.tasks), **fields)

    def stop_task(self, id: str) -> None:
        self.view.tasks[id] = attrs.evolve(self.view.tasks[id], desired_state=TaskState.SHUTDOWN)

    def move_port(self) -> None:
        write_port_table(self.directory, CLUSTER_ID, PortTable(changes=(MovedPort("db", self.port, NEW_PORT),)))
        self.watch.on_change()

    async def start(self, program: str, task_id: str = "", host: str = "127.0.0.1") -> subprocess.Popen[bytes]:
        """Start a process, as one of this task's or else of the user's shell. Wait until it has used the port."""
        marks = {MARK: mark_for(CLUSTER_ID, "n1", task_id)} if task_id else {}
        family = "socket.AF_INET6" if ":" in host else "socket.AF_INET"
        program = program.replace("server((host, port))", f"server((host, port), family={family})")
        code = f"import socket, sys; host = {host!r}; port = {self.port}; {program}"
        argv = [sys.executable, "-S", "-c", code]
        spawn = partial(subprocess.Popen, argv, env=os.environ | marks, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        process = self._stack.enter_context(await trio.to_thread.run_sync(spawn))
        assert await trio.to_thread.run_sync(process.stdout.readline)
        return process

    async def named_tasks(self) -> list[str]:
        await self.watch.refresh()
        return [connection.task for connection in self.watch.report()]


@pytest.fixture
async def checkout(tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Checkout]:
    monkeypatch.setattr(watch, "RECENT_S", 0.0)
    with ExitStack() as stack:
        checkout = Checkout(tmp_path, stack)
        nursery.start_soon(checkout.watch.run, lambda: None)
        yield checkout


async def with_lost_port(checkout: Checkout) -> None:
    checkout.move_port()
    await until(lambda: checkout.watch._watched_ports, "the moved port")


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.parametrize(("host", "has_sock_diag"), [("127.0.0.1", True), ("::1", True), ("127.0.0.1", False)])
async def test_a_task_with_an_open_connection_is_named_in_one_event(checkout, monkeypatch, host, has_sock_diag):
    if host == "::1" and not has_ipv6():
        pytest.skip("needs IPv6")
    if not has_sock_diag:
        monkeypatch.setattr(sock_diag, "is_available", lambda: False)
    await with_lost_port(checkout)
    holder = await checkout.start(HOLDER, host=host)
    await checkout.start(POOL, host=host)
    assert await checkout.named_tasks() == []  # the user's shell may connect to anything

    await checkout.start(POOL, "first", host)
    assert await checkout.named_tasks() == ["web.1"]
    report = checkout.watch.report()
    assert (report[0].port, report[0].meant_service, report[0].new_port) == (checkout.port, "db", NEW_PORT)
    assert f"process {holder.pid}" in report[0].holder
    await checkout.watch.refresh()
    assert checkout.watch.report() == report  # or each poll would add to the journal
    assert len(checkout.event_texts) == 1


async def test_a_listener_of_the_cluster_itself_is_the_right_one(checkout):
    await with_lost_port(checkout)
    await checkout.start(HOLDER, "first")
    await checkout.start(POOL, "first")
    assert await checkout.named_tasks() == []


@only_linux
async def test_our_own_listener_at_another_address_does_not_hide_the_holder(checkout):
    await with_lost_port(checkout)
    with socket.create_server(("127.0.0.2", checkout.port)):  # like a bridge's, and with the lower pid
        await checkout.start(POOL, "first", "127.0.0.2")
        await checkout.start(HOLDER)
        assert await checkout.named_tasks() == []
        await checkout.start(POOL, "first")
        assert await checkout.named_tasks() == ["web.1"]


async def test_the_note_ends_when_a_successor_starts_or_long_after_the_last_connection(checkout, monkeypatch):
    await with_lost_port(checkout)
    await checkout.start(HOLDER)
    pool = await checkout.start(POOL, "first")
    assert await checkout.named_tasks() == ["web.1"]
    pool.communicate()
    checkout.stop_task("first")
    checkout.add_task("second", TaskState.READY)
    assert await checkout.named_tasks() == ["web.1"]
    checkout.add_task("second")
    assert await checkout.named_tasks() == []

    pool = await checkout.start(POOL, "second")
    assert await checkout.named_tasks() == ["web.1"]
    assert len(checkout.event_texts) == 1
    pool.communicate()
    monkeypatch.setattr(watch, "NOTE_S", 0.0)
    assert await checkout.named_tasks() == []


async def test_a_task_that_a_rollback_kept_is_named_although_the_failed_one_is_newer(checkout):
    checkout.add_task("second", TaskState.FAILED)
    checkout.stop_task("second")
    await with_lost_port(checkout)
    await checkout.start(HOLDER)
    await checkout.start(POOL, "first")
    assert await checkout.named_tasks() == ["web.1"]


async def test_another_server_may_be_used_after_stop_or_with_no_deps(checkout):
    checkout.taken.append((checkout.port, "db"))
    checkout.watch.on_change()
    await checkout.start(HOLDER)
    await checkout.start(POOL, "first")
    await until(checkout.watch.report, "the note")
    set_given(checkout.directory, without_dependencies=("web",))
    assert await checkout.named_tasks() == []
    set_given(checkout.directory, without_dependencies=())
    assert await checkout.named_tasks() == ["web.1"]
    checkout.view.services["db"] = attrs.evolve(checkout.view.services["db"], run_state=RunState.STOPPED)
    assert await checkout.named_tasks() == ["web.1"]
    checkout.view.services["db"] = attrs.evolve(checkout.view.services["db"], stopped_by_name=True)
    assert await checkout.named_tasks() == []


async def test_no_deps_does_not_excuse_the_old_port_of_a_service_that_runs_at_its_new_one(checkout):
    set_given(checkout.directory, without_dependencies=("web",))
    await with_lost_port(checkout)
    await checkout.start(HOLDER)
    await checkout.start(POOL, "first")
    assert await checkout.named_tasks() == ["web.1"]


@only_linux
@pytest.mark.parametrize("suffix", ["", ".health"])
async def test_a_cluster_that_forwards_the_port_tells_of_its_refusal(checkout, monkeypatch, suffix):
    monkeypatch.setattr(scan, "_all_connections", lambda ports: set())
    monkeypatch.setattr(watch, "_is_own_listener", lambda index, pid: False)  # both hosts are this process
    async with published_service() as first:
        await first.task(1, named(b"first"))
        await first.listening()
        checkout.port = first.port
        checkout.own_ports.declare(DeclarePorts((DeclaredPort(first.port, "db"),)))
        await with_lost_port(checkout)
        await checkout.start(MIGRATION)
        assert await checkout.named_tasks() == []
        await checkout.start(MIGRATION, f"first{suffix}")
        assert await checkout.named_tasks() == ["web.1"]
        assert checkout.watch.report()[0].is_refused


async def test_a_project_without_a_lost_port_is_not_polled(checkout, monkeypatch):
    monkeypatch.setattr(scan.ConnectionScan, "find_callers", lambda *_: pytest.fail("it was polled"))
    checkout.watch.on_change()
    await trio.testing.wait_all_tasks_blocked(watch.TASK_BATCH_S * 2)
    assert await checkout.named_tasks() == []
    assert find_watchers(watchers_root(), checkout.port) == []
