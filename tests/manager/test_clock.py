"""Jumps of the wall clock do not change the manager's decisions."""

import attrs
import pytest

from swarmtui.manager.tasks import new_task
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service, Task, TaskStatus
from swarmtui.objects.slots.restart_rule import count_restart_attempts
from swarmtui.objects.specs import RestartPolicy
from swarmtui.objects.states import NodeState, TaskState
from tests.manager.minicluster import MiniCluster, make_spec

HOUR_S = 3600.0


def failed(service: Service, number: int, at: float) -> Task:
    task = new_task(service, f"t{number}", slot=1, node_id="n1", history=(), desired=TaskState.SHUTDOWN, wall=at)
    status = TaskStatus(TaskState.FAILED, timestamp=at, exit_code=1)
    return attrs.evolve(task, spec_version=number, restarts=number - 1, status=status)


@pytest.mark.parametrize(("window_s", "counted"), [(60, 1), (0, 3)])
def test_failures_before_the_clock_was_set_back_are_outside_the_restart_window(window_s: int, counted: int):
    """Their timestamps are now an hour in the future. Without a window, every attempt counts."""
    policy = RestartPolicy(max_attempts=3, window_ns=window_s * SECOND_NS)
    service = Service(id="s", spec=make_spec("web", 1, restart=policy))
    tasks = [failed(service, n, at) for n, at in enumerate([HOUR_S + 1, HOUR_S + 2, 3.0, 4.0], start=1)]
    assert count_restart_attempts(tasks[-1], tasks, service) == counted


@pytest.mark.parametrize("jump_s", [-2 * HOUR_S, 0.0, 2 * HOUR_S])
def test_a_stopping_node_is_detected_regardless_of_its_clock(jump_s: float):
    cluster = MiniCluster(3)
    cluster.settle()
    cluster.service("web", 3)
    cluster.settle()
    agent = cluster.agents["n2"]
    for process in agent.tasks.values():
        wall = process.status.timestamp + jump_s
        process.status = attrs.evolve(process.status, state=TaskState.SHUTDOWN, timestamp=wall)
        agent.unreported[process.task.id] = None
    cluster.settle()
    assert cluster.store.get(Node, "n2").status.state is NodeState.DISCONNECTED
