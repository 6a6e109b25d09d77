"""A service, its nodes and its tasks."""

import attrs

from swarmtui.objects.records import Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, NodeSpec, ReplicatedMode, RestartPolicy, ServiceSpec, TaskSpec
from swarmtui.objects.states import NodeState, RestartCondition, TaskState

TEMPLATE = TaskSpec(ContainerSpec(args=("x",)), restart_policy=RestartPolicy(RestartCondition.NONE))
WEB = Service(id="w", spec=ServiceSpec("web", task_template=TEMPLATE, mode=ReplicatedMode(2)), spec_version=9)
NODES = [Node(id=f"id{number}", spec=NodeSpec(f"n{number}"), status=NodeStatus(NodeState.READY)) for number in (1, 2)]


def task(slot: int, state: TaskState, *, node: str = "id1", desired: TaskState = TaskState.RUNNING, **changes) -> Task:
    return attrs.evolve(
        Task(
            id=f"{slot}-{state.name}-{node}-{desired.name}",
            service_id="w",
            service_name="web",
            slot=slot,
            node_id=node,
            spec=TEMPLATE,
            status=TaskStatus(state),
            desired_state=desired,
        ),
        **changes,
    )
