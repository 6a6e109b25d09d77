"""Updates of a service that wants more tasks than fit."""

import pytest

from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from tests.manager.minicluster import MiniCluster


@pytest.mark.parametrize("limit", [{"max_per_node": 1}, {"cpus": 3}])
@pytest.mark.parametrize("before", [3, 5])
def test_slots_that_had_no_node_before_do_not_block_the_update(cluster: MiniCluster, before: int, limit: dict) -> None:
    service = cluster.service(replicas=before, **limit)
    cluster.run(1)
    cluster.respec(replicas=5, force=1, **limit)
    cluster.run(10)
    assert [task.spec.force_update for task in cluster.running()] == [1, 1, 1]
    assert cluster.store.get(Service, service.id).update_status.state is UpdateState.COMPLETED


def test_repeated_updates_that_fit_no_node_stop_only_one_running_task(cluster: MiniCluster) -> None:
    cluster.service(replicas=5, cpus=3)
    cluster.run(1)
    for cpus in (100, 200):
        cluster.respec(replicas=5, cpus=cpus)
        cluster.run(10)
        assert len(cluster.running()) == 2
