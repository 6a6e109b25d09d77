"""The leader tells each task whether it has to wait for the tasks before it to leave its volumes."""

import pytest

from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import DataOwner, UpdateOrder
from tests.manager.minicluster import MiniCluster, Program


@pytest.mark.parametrize(
    ("replicas", "order", "owner"),
    [
        (1, UpdateOrder.STOP_FIRST, DataOwner.SERVICE),
        (2, UpdateOrder.STOP_FIRST, DataOwner.SLOT),
        (None, UpdateOrder.STOP_FIRST, DataOwner.SLOT),
        (1, UpdateOrder.START_FIRST, DataOwner.ANYONE),
    ],
)
def test_a_tasks_data_owner_depends_on_replicas_and_update_order(cluster: MiniCluster, replicas, order, owner) -> None:
    cluster.service("web", replicas, update=UpdateConfig(order=order))
    cluster.run(5)
    cluster.pause(cluster.running()[0].node_id)
    cluster.run(10)
    assert {task.data_owner for task in cluster.tasks()} == {owner}


def test_start_first_drain_attempts_do_not_wait_for_the_old_tasks_volumes(cluster: MiniCluster) -> None:
    cluster.service("web", 1)
    cluster.run(5)
    (old,) = cluster.running()
    cluster.programs["web"] = Program(ends=0.1, code=1)
    cluster.drain(old.node_id, UpdateOrder.START_FIRST)
    cluster.run_until(lambda: len(cluster.tasks()) > 3)
    assert {task.data_owner for task in cluster.tasks() if task.id != old.id} == {DataOwner.ANYONE}
