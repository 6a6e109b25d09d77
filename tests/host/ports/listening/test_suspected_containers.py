"""A container that has dropped a caller gets no other until it has been polled again."""

import trio
from trio.testing import wait_all_tasks_blocked

from swarmtui.health.ports.history import PortFacts, TaskFacts
from swarmtui.host.feed import ManagerView
from swarmtui.host.ports.listening import watch
from swarmtui.host.ports.targets import PortTarget
from swarmtui.host.task_table import TaskTable
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import PortConfig, TaskSpec
from swarmtui.objects.states import Runtime, TaskState
from swarmtui.wire.host_calls import Power

LISTENING = TaskFacts({80: PortFacts("0.0.0.0", is_reachable=True)})


def make_task(slot):
    return Task(
        id=f"t{slot}",
        service_id="s",
        service_name="api",
        slot=slot,
        spec=TaskSpec(runtime=Runtime.CONTAINER),
        ports=(PortConfig(8080, 80),),
        status=TaskStatus(TaskState.RUNNING, container_id=f"c{slot}"),
    )


async def test_a_poll_that_began_before_a_suspicion_does_not_end_it(tmp_path, monkeypatch, nursery, autojump_clock):
    answers, slow_polls = trio.open_memory_channel(0)

    class Sockets:
        """The polls of c1 end when the test answers them."""

        needs_exec = False
        is_unreadable = False

        def __init__(self, directory, container_id, ports):
            self._is_slow = container_id == "c1"

        async def read(self, *, may_exec, age_max_s):
            return await slow_polls.receive() if self._is_slow else LISTENING

    monkeypatch.setattr(watch, "ContainerSockets", Sockets)
    tasks = [make_task(1), make_task(2)]
    view = ManagerView(tasks=TaskTable(tasks))
    listeners = watch.ListenerWatch(tmp_path, lambda: view, lambda node_id: Power.RUNNING)
    nursery.start_soon(listeners.run, lambda: None)
    suspected, other = targets = [PortTarget(task, 80) for task in tasks]
    await answers.send(LISTENING)
    await trio.sleep(watch.POLL_INTERVAL_S + 1)  # the next poll is under way

    nursery.start_soon(listeners.recheck, [suspected])
    await wait_all_tasks_blocked()
    await answers.send(LISTENING)
    await wait_all_tasks_blocked()
    assert await listeners.select_ready(targets) == [other]

    await answers.send(LISTENING)
    await wait_all_tasks_blocked()
    assert await listeners.select_ready(targets) == targets
