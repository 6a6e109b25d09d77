"""Passes each task to the process executor or the container executor."""

from collections.abc import Mapping
from functools import cached_property

from swarmtui.agent.containers.executor import ContainerExecutor
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.processes.executor import ProcessExecutor
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.executor import Executor, OnProgress, Workload
from swarmtui.agent.task.ports import Ports
from swarmtui.objects.records import Task


class TaskExecutor:
    """The `Executor` of a node, which runs both kinds of task."""

    def __init__(self, env: TaskEnvironment, launcher: LauncherLink) -> None:
        self._env = env
        self._launcher = launcher
        self._ports = Ports(*env.manifest.task_ports)
        self._processes = ProcessExecutor(env, launcher, self._ports)

    async def prepare(self, task: Task, addresses: Mapping[str, str], on_progress: OnProgress) -> Workload:
        executor = self._container_executor if task.spec.is_container else self._processes
        return await executor.prepare(task, addresses, on_progress)

    async def remove(self, task_id: str) -> None:
        await self._container_executor.remove(task_id)
        await self._processes.remove(task_id)  # This deletes the directory of either kind of task.

    @cached_property
    def _container_executor(self) -> Executor:
        return ContainerExecutor(self._env, self._launcher, self._ports)
