"""A poll says what the ports were like when it began, however long it takes."""

import time

import trio

from swarmtui.health.ports.history import PortFacts, TaskFacts
from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.listening import watch
from swarmtui.host.task_table import TaskTable
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import Power


async def test_a_server_does_not_lose_its_time_to_a_slow_poll(tmp_path, monkeypatch, nursery, autojump_clock):
    async def read_slowly(*_) -> list[TaskFacts]:
        await trio.sleep(2 * LISTEN_TIMEOUT_S)
        return [TaskFacts({80: PortFacts()})]

    monkeypatch.setattr(watch, "run_in_thread", read_slowly)
    status = TaskStatus(TaskState.RUNNING, timestamp=time.time(), pid=1, port=80)
    task = Task(id="t", service_id="s", service_name="api", slot=1, ports=(PortConfig(8080),), status=status)
    view = ManagerView(tasks=TaskTable([task]))
    listeners = watch.ListenerWatch(tmp_path, lambda: view, lambda node_id: Power.RUNNING)
    nursery.start_soon(listeners.run, lambda: None)

    await trio.sleep(2 * LISTEN_TIMEOUT_S + 1)
    assert listeners.task_ports()
    assert not listeners.silent_ports()
    await trio.sleep(2 * LISTEN_TIMEOUT_S + watch.POLL_INTERVAL_S)
    assert [silent.service for silent in listeners.silent_ports()] == ["api"]
