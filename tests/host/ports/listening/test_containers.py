"""Real containers behind a published port, whose sockets are read from /proc, with `cat`, or not at all."""

from contextlib import asynccontextmanager

import attrs
import pytest
import trio

from swarmtui.engine.leftovers import ENGINE_NAME
from swarmtui.health.ports import history as port_history
from swarmtui.health.ports import memory as port_memory
from swarmtui.health.ports import outages as port_outages
from swarmtui.health.ports import verdict as port_verdict
from swarmtui.host.ports import forwarding
from swarmtui.host.ports.listening import container_sockets, tcp_probe, watch
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskState
from tests.host.published import COMPOSE, SERVER, named, published_service
from tests.support.ports import free_port, needs_ipv6
from tests.support.real_engine.container_engine import IMAGE

pytestmark = [pytest.mark.slow, pytest.mark.cluster]
PATIENCE_S = 60


def hide_processes(monkeypatch):
    monkeypatch.setattr(container_sockets, "container_of_process", lambda pid: "")


@pytest.fixture(params=["proc", "exec"])
def each_source(request, monkeypatch):
    if request.param == "exec":
        hide_processes(monkeypatch)


class Container:
    """A task of `web` that listens on nothing until it is told to."""

    def __init__(
        self, engine, web, slot, *, state=TaskState.RUNNING, health="", local_port=0, name="api", flags=(), spec=COMPOSE
    ):
        self._engine = engine
        self._slot = slot
        port = free_port()
        started = engine.docker("run", "-d", *flags, "-p", f"127.0.0.1:{port}:80", IMAGE, "sleep", "600")
        self._id = started.stdout.decode().strip()
        port = local_port or port
        web.view.tasks[f"t{slot}"] = Task(
            id=f"t{slot}",
            service_id="web",
            service_name=name,
            slot=slot,
            node_id="N1",
            spec=spec,
            ports=(PortConfig(web.port, 80),),
            status=TaskStatus(state, port=port, ports=(PortConfig(port, 80),), container_id=self._id, health=health),
        )
        web.ports.on_change()

    def run(self, line):
        return self._engine.docker("exec", self._id, "sh", "-c", line).stdout.decode()

    def listen(self):
        self.run(f"nc -ll -p 80 -e sh -c 'echo call >>/tmp/calls; cat; echo {self._slot}' >/dev/null 2>&1 &")

    def signal(self, name):
        self.run(f"kill -{name} -1")  # all processes but the first

    def count_calls(self):
        return self.run("cat /tmp/calls").count("call")


@asynccontextmanager
async def service_on(engine, directory):
    node = directory / "nodes" / "n1"
    node.mkdir(parents=True)
    (node / ENGINE_NAME).write_text(engine.address)
    async with published_service(directory) as web:
        await web.listening()
        yield web
    engine.docker("rm", "--force", *engine.names())


async def report_until(web, condition):
    with trio.fail_after(PATIENCE_S):
        while not condition():
            await trio.sleep(0.05)
            await web.listeners.refresh()


@pytest.mark.parametrize("state", [TaskState.STARTING, TaskState.RUNNING])
async def test_a_caller_waits_for_the_listener_and_is_its_only_connection(
    engine, tmp_path, each_source, monkeypatch, state
):
    async def listen_after_a_poll():
        await report_until(web, web.listeners.task_ports)
        container.listen()

    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 3600)
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1, state=state)
        web.nursery.start_soon(listen_after_a_poll)
        assert await web.get(b"") == b"1\n"
        assert container.count_calls() == 1


async def test_a_new_replica_gets_no_request_until_it_listens(engine, tmp_path, each_source):
    async with service_on(engine, tmp_path) as web:
        Container(engine, web, 1).listen()
        new = Container(engine, web, 2)
        assert [await web.get(b"") for _ in range(4)] == [b"1\n"] * 4
        new.listen()
        with trio.fail_after(PATIENCE_S):
            while (answer := await web.get(b"")) != b"2\n":
                assert answer == b"1\n"


async def test_a_dropped_caller_is_reported_until_the_program_listens_again(engine, tmp_path, each_source, monkeypatch):
    monkeypatch.setattr(port_verdict, "RELOAD_S", 0)
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1)
        container.listen()
        assert await web.get(b"") == b"1\n"
        container.signal("KILL")
        assert await web.get(b"") == b""
        await report_until(web, lambda: web.published(web.port).trouble)
        assert web.published(web.port).trouble.endswith("nothing listens on port 80 of api.1")
        container.listen()
        await report_until(web, lambda: not web.published(web.port).trouble)
        assert container.count_calls() == 1


async def test_a_healthy_container_on_its_own_loopback_is_reported(engine, tmp_path, each_source):
    async with service_on(engine, tmp_path) as web:
        Container(engine, web, 1, health="healthy").run("httpd -p 127.0.0.1:80")
        assert await web.get() == b""
        await report_until(web, lambda: "listens only on 127.0.0.1:80" in web.published(web.port).trouble)


async def test_callers_of_a_frozen_server_are_reported_until_it_accepts_them(engine, tmp_path, monkeypatch):
    monkeypatch.setattr(port_verdict, "ACCEPT_TIMEOUT_S", 0.1)
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1)
        container.listen()
        assert await web.get(b"") == b"1\n"
        container.signal("STOP")
        web.nursery.start_soon(web.get)
        await report_until(web, web.listeners.silent_ports)
        assert web.listeners.silent_ports()[0].has_waiting_callers
        container.signal("CONT")
        await report_until(web, lambda: not web.listeners.silent_ports())


async def test_a_port_that_replies_without_a_listener_counts_as_open(engine, tmp_path, monkeypatch):
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 0.1)
    async with service_on(engine, tmp_path) as web:
        await web.task(1, named(b"behind NAT"))
        Container(engine, web, 1, local_port=web.view.tasks.pop("t1").status.port)
        assert await web.get() == b"behind NAT"
        monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 3600)
        assert await web.get() == b"behind NAT"


async def test_the_first_caller_of_a_gateway_does_not_wait(engine, tmp_path, monkeypatch):
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 3600)
    monkeypatch.setattr(port_memory, "LISTEN_TIMEOUT_S", 0)
    program = attrs.evolve(COMPOSE.container_spec, engine_options={"HostConfig.CapAdd": ["CAP_NET_ADMIN"]})
    spec = attrs.evolve(COMPOSE, container_spec=program)
    async with service_on(engine, tmp_path) as web:
        await web.task(1, named(b"behind NAT"))
        Container(engine, web, 1, local_port=web.view.tasks.pop("t1").status.port, spec=spec).run("httpd -p 8080")
        with trio.fail_after(PATIENCE_S):
            assert await web.get() == b"behind NAT"


@needs_ipv6
async def test_a_listener_that_accepts_only_ipv6_is_reported(engine, tmp_path, monkeypatch):
    monkeypatch.setattr(port_verdict, "RELOAD_S", 0)
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1, flags=["--sysctl=net.ipv6.bindv6only=1"])
        container.run("httpd -p [::]:80")
        with trio.fail_after(PATIENCE_S):
            while "listens only on [::]:80" not in web.published(web.port).trouble:
                assert await web.get() == b""
                await web.listeners.refresh()
        container.run("httpd -p 0.0.0.0:80")
        assert (await web.get(b"GET / HTTP/1.0\r\n\r\n")).startswith(b"HTTP")
        await report_until(web, lambda: not web.published(web.port).trouble)


async def test_a_note_expires_if_only_an_exec_could_confirm_it(engine, tmp_path, monkeypatch, no_time_to_listen):
    hide_processes(monkeypatch)
    monkeypatch.setattr(port_outages, "RELOAD_S", 0)
    async with service_on(engine, tmp_path) as web:
        Container(engine, web, 1).run("httpd -p 127.0.0.1:80")
        await report_until(web, web.listeners.notes)
        assert web.listeners.notes()[0].unreachable_address == "127.0.0.1"
        monkeypatch.setattr(watch, "EXEC_NOTE_S", 0)
        assert not web.listeners.notes()


@pytest.fixture
def unreadable(monkeypatch):
    hide_processes(monkeypatch)
    monkeypatch.setattr(container_sockets, "READ_TABLES", ("missing",))


async def test_an_unreadable_container_gets_one_test_connection(engine, tmp_path, unreadable):
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1)
        await report_until(web, web.listeners.task_ports)
        assert web.listeners.task_ports()[0].is_awaited
        container.listen()
        assert [await web.get(b"") for _ in range(3)] == [b"1\n"] * 3
        assert container.count_calls() == 4


@pytest.fixture
def no_time_to_listen(monkeypatch):
    monkeypatch.setattr(port_history, "LISTEN_TIMEOUT_S", 0)
    monkeypatch.setattr(tcp_probe, "LISTEN_TIMEOUT_S", 0)


async def test_an_unreadable_server_is_reported_until_it_listens(engine, tmp_path, unreadable, no_time_to_listen):
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1, spec=SERVER)
        await report_until(web, web.listeners.task_ports)
        assert [silent.port for silent in web.listeners.silent_ports()] == [80]
        container.listen()
        await report_until(web, lambda: not web.listeners.silent_ports())
        assert await web.get(b"") == b"1\n"
        assert container.count_calls() == 2


async def test_a_late_port_of_an_unreadable_worker_is_left_alone(engine, tmp_path, unreadable, no_time_to_listen):
    async with service_on(engine, tmp_path) as web:
        container = Container(engine, web, 1)
        container.listen()
        await report_until(web, web.listeners.task_ports)
        assert not web.listeners.task_ports()[0].is_known
        assert not web.listeners.silent_ports()
        assert await web.get(b"") == b"1\n"
        assert container.count_calls() == 1
