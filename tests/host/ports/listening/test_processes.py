"""The facts about a real process's ports, read from the kernel and in the portable way."""

import itertools
import socket
import subprocess
from contextlib import contextmanager

import pytest

from swarmtui.health.ports.history import PortFacts, TaskHistory
from swarmtui.host.ports.listening.process_sockets import SEARCH_INTERVAL_S, ProcessSockets
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec
from swarmtui.objects.states import TaskState
from swarmtui.platforms import sock_diag
from tests.support.ports import free_port
from tests.support.waiting import wait_for

needs_sock_diag = pytest.mark.skipif(not sock_diag.is_available(), reason="needs Linux")


@pytest.fixture(params=[pytest.param(True, id="sock_diag", marks=needs_sock_diag), pytest.param(False, id="psutil")])
def each_source(request, monkeypatch):
    monkeypatch.setattr(sock_diag, "is_available", lambda: request.param)


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", free_port())) as listener:
        yield listener


@contextmanager
def task_with(*sockets, published=0, procfile_port=0):
    """Run a task that holds these sockets, and yield a function that returns its ports that are not closed."""
    descriptors = [held.fileno() for held in sockets]
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=descriptors, start_new_session=True) as process:
        env = (f"PORT={{{{add {procfile_port - 1} .Task.Slot}}}}",) if procfile_port else ()
        task = Task(
            id="t",
            service_id="s",
            service_name="api",
            slot=1,
            spec=TaskSpec(ContainerSpec(env=env)),
            ports=(PortConfig(published, published),) if published else (),
            status=TaskStatus(TaskState.RUNNING, pid=process.pid),
        )
        history = TaskHistory(task, 0)
        reader = ProcessSockets()
        times = itertools.count(step=SEARCH_INTERVAL_S)

        def poll():
            now = next(times)
            (facts,) = reader.read([history], now)
            history.observe(facts, now)
            return {number: port.facts for number, port in history.ports.items() if port.facts != PortFacts()}

        yield poll


def test_a_procfile_line_has_its_own_port_and_no_other_programs(each_source, listener):
    _, port = listener.getsockname()
    with socket.create_server(("127.0.0.1", 0)), task_with(listener, procfile_port=free_port()) as poll:
        assert poll() == {port: PortFacts("127.0.0.1", is_reachable=True)}


def test_a_debuggers_session_is_seen_without_its_listener(each_source, listener):
    _, port = listener.getsockname()
    with socket.create_connection(("127.0.0.1", port)), listener.accept()[0] as session:
        listener.close()
        with task_with(session, published=port) as poll:
            assert poll() == {port: PortFacts(connections=1)}


@needs_sock_diag
def test_a_caller_waits_until_it_is_accepted_even_if_it_has_given_up(listener):
    _, port = listener.getsockname()
    with task_with(listener, published=port) as poll:
        with socket.create_connection(("127.0.0.1", port)) as caller:
            address = caller.getsockname()
            wait_for(lambda: poll()[port].waiting_callers == {address}, "the caller")
        assert poll()[port].waiting_callers == {address}
        listener.accept()[0].close()
        assert not poll()[port].waiting_callers


def test_another_programs_listener_is_not_the_tasks(each_source, listener):
    _, port = listener.getsockname()
    with task_with(published=port) as poll:
        assert poll()[port].holder
        assert not poll()[port].is_reachable
        listener.close()
        assert poll() == {}


def test_a_line_that_serves_its_assigned_port_is_seen_to_open_another(each_source, listener):
    _, port = listener.getsockname()
    with socket.socket() as second, task_with(listener, second, procfile_port=port) as poll:
        assert poll().keys() == {port}
        second.bind(("127.0.0.1", 0))
        second.listen()
        assert poll().keys() == {port, second.getsockname()[1]}
