"""How often a task whose sockets cannot be read gets a test connection."""

import pytest
import trio

from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S
from swarmtui.host.ports.listening import tcp_probe
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskState
from swarmtui.util import loopback
from tests.host.published import COMPOSE, SERVER


def container_of(service):
    spec = SERVER if service == "web" else COMPOSE
    status = TaskStatus(TaskState.RUNNING, ports=(PortConfig(32768, 80),))
    return Task(id="t1", service_id="s1", service_name=service, spec=spec, ports=(PortConfig(8080, 80),), status=status)


async def times_of_connections(monkeypatch, service, accepts_at):
    times = []

    async def is_any_accepting(ports, hang_up_s):
        times.append(trio.current_time())
        return times[-1] >= accepts_at

    monkeypatch.setattr(loopback, "is_any_accepting", is_any_accepting)
    await tcp_probe.wait_until_accepted(container_of(service))
    return times


@pytest.mark.parametrize("service", ["web", "worker"])
async def test_a_port_that_opens_in_time_is_noticed_at_once(monkeypatch, autojump_clock, service):
    times = await times_of_connections(monkeypatch, service, accepts_at=8.1)
    assert 8.1 <= times[-1] < 8.5


async def test_a_late_server_is_tested_every_two_seconds_until_it_accepts(monkeypatch, autojump_clock):
    times = await times_of_connections(monkeypatch, "web", accepts_at=LISTEN_TIMEOUT_S + 59)
    assert len([time for time in times if time > LISTEN_TIMEOUT_S]) == 30
    assert times[-1] == LISTEN_TIMEOUT_S + 60


async def test_another_program_is_left_alone_after_its_time(monkeypatch, autojump_clock):
    times = await times_of_connections(monkeypatch, "worker", accepts_at=60)
    assert times[-1] <= LISTEN_TIMEOUT_S
