"""The line that `up` shows for a service whose task has just exited."""

import attrs
import pytest

from swarmtui.commands.cluster.waiting.up_progress import service_line
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.dependencies import RecordLookup
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ReplicatedMode, RestartPolicy, TaskSpec
from swarmtui.objects.states import RestartCondition, TaskState
from tests.health.records import NODES, TEMPLATE, WEB, task


def shown_state(tasks: list[Task], replicas: int = 1, template: TaskSpec = TEMPLATE) -> str:
    spec = attrs.evolve(WEB.spec, mode=ReplicatedMode(replicas), task_template=template)
    service = attrs.evolve(WEB, spec=spec)
    nodes = {node.id: node for node in NODES}
    lookup = RecordLookup({service.name: service}.get, lambda _: tasks, nodes.get, wall=0.0)
    convergence = compute_convergence(service, tasks, NODES)
    return service_line(service, tasks, convergence, lookup, must_complete=True, quiet_pull=False).state


@pytest.mark.parametrize(("state", "result"), [(TaskState.COMPLETE, "completed"), (TaskState.FAILED, "failed")])
def test_a_migration_does_not_seem_to_start_again_before_the_leader_records_its_exit(state, result):
    assert shown_state([task(1, state)]) == result
    assert shown_state([task(1, state, desired=TaskState.SHUTDOWN)]) == result


def test_a_task_that_will_be_restarted_is_starting():
    template = attrs.evolve(TEMPLATE, restart_policy=RestartPolicy(RestartCondition.ANY))
    assert shown_state([task(1, TaskState.FAILED, spec=template)], template=template) == "starting"


def test_a_service_is_starting_while_another_replica_has_yet_to_run():
    completed = task(1, TaskState.COMPLETE)
    assert shown_state([completed], replicas=2) == "starting"
    assert shown_state([completed, task(2, TaskState.STARTING)], replicas=2) == "starting"
