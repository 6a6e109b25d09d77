"""A task runner with a fake workload, and tasks with real health checks."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import attrs
import trio

from swarmtui.agent.task_runner import TaskRunner
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, HealthConfig, TaskSpec
from swarmtui.objects.states import TaskState
from tests.agent.fakes import FakeExecutor, make_task
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE_S

FAILURE = "nothing listens"


class RunnerHarness:
    """A task runner with a fake workload, and the statuses that it reported."""

    def __init__(self, drain: Any = None, **health: Any) -> None:
        check = HealthConfig(("TCP", "1"), **health)
        self.task = make_task("t1", spec=TaskSpec(ContainerSpec(healthcheck=check)))
        self.executor = FakeExecutor()
        self.reports: list[TaskStatus] = []
        self._drain = drain
        self.runner = self._make_runner()

    def change_task(self, **changes: Any) -> None:
        """Replace the runner, which must not have started, with one for a changed task."""
        self.task = attrs.evolve(self.task, **changes)
        self.runner = self._make_runner()

    def _make_runner(self) -> TaskRunner:
        return TaskRunner(
            self.task,
            self.executor,
            dict,
            lambda _, status: self.reports.append(status),
            self._persist,
            print,
            drain=self._drain,
        )

    async def _persist(self, task: Task, status: TaskStatus) -> None:
        await trio.lowlevel.checkpoint()

    @property
    def state(self) -> TaskState:
        return self.reports[-1].state if self.reports else TaskState.NEW

    @property
    def probes(self) -> int:
        return self.executor.workloads["t1"].actions.count("probe")


@asynccontextmanager
async def server(answer: bytes) -> AsyncIterator[int]:
    """Run a server that responds to any request with `answer`, and yield its port."""

    async def serve(stream: trio.SocketStream) -> None:
        await stream.receive_some(1000)
        await stream.send_all(answer)
        await stream.aclose()

    async with trio.open_nursery() as nursery:
        (listener,) = await trio.open_tcp_listeners(free_port(), host="127.0.0.1")
        nursery.start_soon(partial(trio.serve_listeners, serve, [listener]))
        yield listener.socket.getsockname()[1]
        nursery.cancel_scope.cancel()


def with_check(task: Task, test: tuple[str, ...]) -> Task:
    container = attrs.evolve(task.spec.container_spec, healthcheck=HealthConfig(test))
    return attrs.evolve(task, spec=attrs.evolve(task.spec, container_spec=container))


async def wait_until_healthy(probe_once: Callable[[], Awaitable[str]]) -> None:
    with trio.fail_after(PATIENCE_S):
        while await probe_once():
            await trio.sleep(0.01)
