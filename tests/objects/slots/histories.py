"""Builds the tasks of the service `web`, as its leader would have left them."""

import itertools

import attrs

from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, ReplicatedMode, RestartPolicy, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState

ERROR = "task: non-zero exit (1): KeyError: 'database'"
_indexes = itertools.count(100)


def web(replicas: int = 1, **policy) -> Service:
    template = TaskSpec(ContainerSpec(args=("new",)), restart_policy=RestartPolicy(**policy))
    spec = ServiceSpec("web", task_template=template, mode=ReplicatedMode(replicas))
    return Service(id="s", spec=spec, spec_version=9)


def task(service: Service, status: TaskStatus, **fields) -> Task:
    """Return a new task of slot 1. If it has ended, the leader has shut it down."""
    index = next(_indexes)
    usual = Task(
        id=f"t{index}",
        version=index,
        spec_version=index,
        service_id=service.id,
        service_name=service.name,
        slot=1,
        node_id="n1",
        spec=service.spec.task_template,
        service_spec_version=service.spec_version,
        status=status,
        desired_state=TaskState.SHUTDOWN if status.state.is_terminal else TaskState.RUNNING,
    )
    return attrs.evolve(usual, **fields)


def running(service: Service, since: float = 0.0, **fields) -> Task:
    return task(service, TaskStatus(TaskState.RUNNING, since), **fields)


def failed(service: Service, at: float = 0.0, healthy_s: float = 0.0, **fields) -> Task:
    return task(service, TaskStatus(TaskState.FAILED, at, error=ERROR, healthy_s=healthy_s), **fields)


def exited(service: Service, at: float = 0.0, healthy_s: float = 0.0, **fields) -> Task:
    return task(service, TaskStatus(TaskState.COMPLETE, at, exit_code=0, healthy_s=healthy_s), **fields)


def of_old_version(task: Task) -> Task:
    spec = attrs.evolve(task.spec, container_spec=ContainerSpec(args=("old",)))
    return attrs.evolve(task, spec=spec, service_spec_version=4)
