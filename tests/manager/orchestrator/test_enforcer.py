"""A change of a node evicts tasks, but a change of their service is left to its update."""

import pytest

from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import UpdateOrder
from tests.manager.minicluster import MiniCluster

IN_ZONE_A, NOWHERE = ("node.labels.zone == a",), ("node.labels.zone == typo",)


@pytest.mark.parametrize(("order", "serving"), [(UpdateOrder.START_FIRST, 3), (UpdateOrder.STOP_FIRST, 2)])
@pytest.mark.parametrize("event", ["election", "election before the update begins", "other label"])
def test_the_old_tasks_of_a_waiting_update_keep_running(
    cluster: MiniCluster, order: UpdateOrder, serving: int, event: str
) -> None:
    cluster.service(replicas=3, constraints=IN_ZONE_A, update=UpdateConfig(order=order))
    cluster.run(2.0)
    cluster.respec(replicas=3, constraints=NOWHERE, update=UpdateConfig(order=order))
    if event != "election before the update begins":
        cluster.run(2.0)
    if event == "other label":
        cluster.edit_node("n1", labels={"zone": "a", "disk": "ssd"})
    else:
        cluster.lead()
    cluster.run(10.0)
    assert len(cluster.running()) == serving
    cluster.edit_node("n1", labels={})
    cluster.run(2.0)
    assert cluster.running() == []


def test_a_task_that_an_update_kept_is_evicted_when_it_fails_the_new_constraints(cluster: MiniCluster) -> None:
    cluster.service()
    cluster.run(2.0)
    (task,) = cluster.running()
    cluster.edit_node(task.node_id, labels={"disk": "ssd"})
    cluster.respec(constraints=("node.labels.disk == ssd",))
    cluster.run(10.0)
    assert [one.id for one in cluster.running()] == [task.id]
    cluster.edit_node(task.node_id, labels={})
    cluster.run(2.0)
    assert cluster.running() == []
