"""Builds process tasks and their executor, and reads their output."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from swarmtui.agent.processes.executor import ProcessExecutor
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec
from swarmtui.objects.states import TaskState
from tests.agent.fakes import NODE, make_task
from tests.agent.helpers import running_launcher


def task_environment(root: Path) -> TaskEnvironment:
    directory = root / ".swarmtui" / "nodes" / NODE.name
    directory.mkdir(parents=True, exist_ok=True)
    manifest = Manifest(id=f"c{root.name}", name="dev", profile="fast", created_at=0.0, nodes=(NODE,))
    return TaskEnvironment(manifest, NODE, directory, os.environ)


def shell(program: str, id: str = "t1", grace_s: float = 10.0, desired: TaskState = TaskState.RUNNING) -> Task:
    container = ContainerSpec(args=("sh", "-c", program), stop_grace_period_ns=int(grace_s * 1e9))
    return make_task(id, spec=TaskSpec(container_spec=container), ports=(PortConfig(8080),), desired=desired)


@asynccontextmanager
async def executor(root: Path) -> AsyncIterator[ProcessExecutor]:
    async with running_launcher() as link:
        yield ProcessExecutor(task_environment(root), link)


def stored_output(root: Path, task: str = "t1") -> str:
    path = root / f".swarmtui/nodes/n1/tasks/{task}/output.jsonl"
    return path.read_text() if path.exists() else ""
