"""Finding the tasks that another program has paused or killed, while their records say that they run."""

import os
import signal
from functools import partial
from subprocess import PIPE

import psutil
import trio

from swarmtui.inspection.frozen_tasks import find_frozen_tasks
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.states import TaskState
from tests.support.waiting import until


async def test_only_a_strict_search_finds_a_stopped_child_and_an_ended_task(tmp_path, nursery, monkeypatch):
    monkeypatch.setattr("swarmtui.inspection.frozen_tasks.THROTTLED_S", 0.02)
    command = ["sh", "-c", "sleep 60 & echo $!; wait"]
    process = await nursery.start(partial(trio.run_process, command, stdout=PIPE, check=False))
    child = int(await process.stdout.receive_some())
    task = Task(id="t", service_id="s", service_name="s", status=TaskStatus(TaskState.RUNNING, pid=process.pid))

    async def found() -> list[list[Task]]:
        return [await find_frozen_tasks(tmp_path, "c", [task], strict=strict) for strict in (False, True)]

    try:
        assert await found() == [[], []]
        os.kill(child, signal.SIGSTOP)
        await until(lambda: psutil.Process(child).status() == psutil.STATUS_STOPPED, "the child has stopped", 30)
        assert await found() == [[], [task]]
    finally:
        os.kill(child, signal.SIGKILL)
    await process.wait()
    assert await found() == [[], [task]]
