"""The host reports a stopped process as paused only if its CPU limit cannot be the cause."""

import signal
import subprocess

import pytest

from swarmtui.host.feed import ManagerView
from swarmtui.host.frozen_watch import FrozenWatch
from swarmtui.inspection.frozen_tasks import is_stopped
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ResourceRequirements, Resources, TaskSpec
from swarmtui.objects.states import TaskState
from tests.support.waiting import until


@pytest.fixture
def process():
    with subprocess.Popen(["sleep", "60"]) as process:
        yield process
        process.kill()


async def test_a_throttled_process_is_not_paused(process, tmp_path, nursery, monkeypatch):
    monkeypatch.setattr("swarmtui.inspection.frozen_tasks.THROTTLED_S", 0.02)
    process.send_signal(signal.SIGSTOP)
    await until(lambda: is_stopped(process.pid), "the process has stopped", 30)
    view = ManagerView()
    for name, limits in {"cpu": Resources(nano_cpus=10**8), "memory": Resources(memory_bytes=10**8)}.items():
        view.tasks[name] = Task(
            id=name,
            service_id=name,
            service_name=name,
            spec=TaskSpec(resources=ResourceRequirements(limits)),
            desired_state=TaskState.RUNNING,
            status=TaskStatus(TaskState.RUNNING, pid=process.pid),
        )
    watch = FrozenWatch(tmp_path, "cluster", lambda: view, lambda node_id: True)
    nursery.start_soon(watch.run)
    await watch.refresh()
    assert watch.frozen_task_ids() == ("memory",)
